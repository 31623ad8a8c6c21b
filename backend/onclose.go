package backend

import "sync"

// OnClose arranges for release to run once, when the connection is closed or aborted for any reason. If
// that has already happened, release runs immediately. It may run on any goroutine while the connection
// is still in use, and must not block. OnClose may be called only once for a connection.
func (c *Conn) OnClose(release func()) { c.onClose.set(release) }

// closeHook is a callback that runs once, whichever of set and run is called first.
type closeHook struct {
	mu       sync.Mutex
	closed   bool
	callback func()
}

func (h *closeHook) set(callback func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		callback()
		return
	}
	h.callback = callback
}

func (h *closeHook) run() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.callback != nil {
		h.callback()
	}
	h.callback = nil
	h.closed = true
}
