package backend

import (
	"errors"
	"sync"
	"syscall"
)

// Alive reports, without blocking, whether an idle connection is still usable:
// its socket is open, and the server answers keep-alive probes and has sent no
// unsolicited data. Such data means that the server is about to disconnect.
func (c *Conn) Alive() bool {
	if c.tcp == nil {
		return true
	}
	if c.closer != nil && c.closer.watchdog.missedProbes() {
		return false
	}
	return c.Session.Unread || !c.Readable() // with a response outstanding, readable data does not indicate a disconnect
}

// Readable reports, without waiting, whether a read would return data or an error.
func (c *Conn) Readable() bool {
	if c.tcp == nil {
		return false
	}
	if c.closer != nil && c.closer.aborted.Load() {
		return true
	}
	if c.raw == nil {
		if s, ok := c.tcp.(simulatedSocket); ok {
			return s.Readable()
		}
		raw, err := descriptorOf(c.tcp)
		if err != nil {
			return true
		}
		c.raw = raw
	}
	p := peeks.Get().(*peek)
	defer peeks.Put(p)
	return c.raw.Control(p.probe) != nil || !p.wouldBlock
}

// peek examines a socket without consuming data. It is pooled, because every
// request that gets a shared connection needs one.
type peek struct {
	probe      func(fd uintptr)
	buf        [1]byte
	wouldBlock bool
}

var peeks = sync.Pool{New: func() any {
	p := &peek{}
	p.probe = func(fd uintptr) {
		p.wouldBlock = errors.Is(peekFD(fd, &p.buf), syscall.EAGAIN)
	}
	return p
}}
