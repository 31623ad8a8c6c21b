package sandbox

import (
	"errors"
	"fmt"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peerWatch detects TCP connections that their clients have closed, without
// reading from them. It uses its own epoll set, which waits only for FIN and RST.
// The kernel removes a socket from the set when the socket is closed.
type peerWatch struct{ epoll int }

func newPeerWatch() (*peerWatch, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll: %w", err)
	}
	return &peerWatch{fd}, nil
}

func (p *peerWatch) close() error { return unix.Close(p.epoll) }

// add starts watching a connection. number identifies it and must fit in 32 bits.
func (p *peerWatch) add(c net.Conn, number uint32) error {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	var added error
	err = raw.Control(func(fd uintptr) {
		e := unix.EpollEvent{Events: unix.EPOLLRDHUP | unix.EPOLLONESHOT, Fd: int32(number)}
		added = unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, int(fd), &e)
	})
	return errors.Join(err, added)
}

// closed calls the callback for every connection that its client has closed or reset
// since the last call.
func (p *peerWatch) closed(gone func(number uint32)) {
	var events [64]unix.EpollEvent
	for {
		n, err := unix.EpollWait(p.epoll, events[:], 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		for _, e := range events[:max(n, 0)] {
			gone(uint32(e.Fd))
		}
		if n < len(events) {
			return
		}
	}
}
