package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
)

// Watch arranges for a second goroutine to read the client during a request, to notice an attention
// or a disconnect. That goroutine starts at once if the client has already sent more data.
// Otherwise it starts when the request has waited for watch.After, counted from the given time. The
// serving goroutine calls Watch once it has read the whole request.
func (c *Conn) Watch(since time.Time) {
	start, add := false, false
	c.mu.Lock()
	if !c.watch.Running() { // a running watcher goroutine owns the client's buffer
		c.watch.Await(since.Sub(c.acceptedAt))
		if len(c.Wire.stream.Buffered()) > 0 {
			start = c.beginWatch()
		} else {
			add = c.watch.Schedule()
		}
	}
	c.mu.Unlock()
	if start {
		go c.runCounted()
	} else if add {
		c.host.watches.Add((*watchedConn)(c))
	}
}

// WatchIfPending calls Watch if the client has already sent more, such as an attention.
func (c *Conn) WatchIfPending(since time.Time) {
	c.mu.Lock()
	pending := !c.watch.Running() && len(c.Wire.stream.Buffered()) > 0
	c.mu.Unlock()
	if pending {
		c.Watch(since)
	}
}

// beginWatch marks the watcher goroutine as running, if one is needed, and adds it to Host.Serving.
// If the result is true, the caller must start that goroutine. The caller must hold mu.
func (c *Conn) beginWatch() bool {
	if c.phase != phase.Busy || c.gone || !c.watch.Start() {
		return false
	}
	c.host.Serving.Add(1)
	return true
}

// watchedConn adapts a Conn to watch.Client.
type watchedConn Conn

// CheckWatch implements watch.Client. It does not wait for the lock: one stuck connection must not
// keep all others from being watched.
func (w *watchedConn) CheckWatch() (again bool) {
	c := (*Conn)(w)
	if !c.mu.TryLock() {
		return true
	}
	defer c.mu.Unlock()
	if !c.watch.Expire(c.Age()) {
		return true
	}
	if c.beginWatch() {
		go c.runCounted()
	}
	return false
}

// Busy implements bucket.User. It reports whether a request waits for the server, and not for a pause or for the client
// to read. If mu is locked, Busy returns false instead of waiting, because the session is then making progress.
func (c *Conn) Busy() bool {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	return c.phase == phase.Busy && c.Wire.writingAt.Load() == 0 && !c.Usage.Read(c.Age()).Waiting
}
