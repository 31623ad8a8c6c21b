//go:build linux

package backend

import (
	"net"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

func watcher(t *testing.T) *idle.Poller {
	t.Helper()
	w, err := idle.NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

// flush waits until w has handled all earlier events.
func flush(t *testing.T, w *idle.Poller) {
	t.Helper()
	ours, theirs := tdstest.Pair(t)
	seen := make(chan struct{})
	(&Conn{Net: ours, tcp: ours}).Watch(w, func() { close(seen) })
	theirs.Close()
	<-seen
}

func TestWatcherNoticesOnce(t *testing.T) {
	t.Parallel()
	for name, hangUp := range map[string]func(*net.TCPConn){
		"FIN":             func(c *net.TCPConn) { c.Close() },
		"half close":      func(c *net.TCPConn) { _ = c.CloseWrite() },
		"RST":             func(c *net.TCPConn) { _ = c.SetLinger(0); c.Close() },
		"words, then FIN": func(c *net.TCPConn) { _, _ = c.Write([]byte("bye")); c.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			w := watcher(t)
			ours, theirs := tdstest.Pair(t)
			var n atomic.Int32
			seen := make(chan struct{}, 9)
			c := &Conn{Net: ours, tcp: ours}
			c.Watch(w, func() { n.Add(1); seen <- struct{}{} })
			hangUp(theirs)
			<-seen
			theirs.Close()
			flush(t, w)
			if n.Load() != 1 {
				t.Errorf("told %d times", n.Load())
			}
		})
	}
}

func TestWatcherOfAPeerAlreadyGone(t *testing.T) {
	t.Parallel()
	w := watcher(t)
	ours, theirs := tdstest.Pair(t)
	c := &Conn{Net: ours, tcp: ours}
	theirs.Close()
	testwait.Until(t, "FIN", func() bool { return !c.Alive() })
	seen := make(chan struct{})
	c.Watch(w, func() { close(seen) })
	<-seen
}

func TestWatcherIgnoresDataAndOwnClose(t *testing.T) {
	t.Parallel()
	w := watcher(t)
	var n atomic.Int32
	for _, end := range []func(*Conn){(*Conn).Abort, (*Conn).Close} {
		ours, theirs := tdstest.Pair(t)
		c := &Conn{Net: ours, tcp: ours}
		c.Watch(w, func() { n.Add(1) })
		_, _ = theirs.Write([]byte("a response"))
		flush(t, w)
		closed := make(chan struct{})
		go func() { end(c); close(closed) }()
		_, _ = theirs.Read(make([]byte, 1))
		theirs.Close()
		<-closed
		flush(t, w)
	}
	if n.Load() != 0 {
		t.Errorf("told %d times", n.Load())
	}
	if n := w.Len(); n != 0 {
		t.Errorf("%d connections are still waited for", n)
	}
}

// A connection that gets a closed one's descriptor must not inherit its watch,
// and its own disconnect must be detected.
func TestWatcherReusedDescriptor(t *testing.T) {
	t.Parallel()
	w := watcher(t)
	for range 50 {
		var old, young atomic.Int32
		a, aPeer := tdstest.Pair(t)
		ca := &Conn{Net: a, tcp: a}
		ca.Watch(w, func() { old.Add(1) })
		ca.Abort()
		aPeer.Close()

		b, bPeer := tdstest.Pair(t)
		cb := &Conn{Net: b, tcp: b}
		seen := make(chan struct{})
		cb.Watch(w, func() { young.Add(1); close(seen) })
		ca.Close() // a late second Close must not end the new connection's watch
		bPeer.Close()
		<-seen
		cb.Abort()
		if old.Load() != 0 || young.Load() != 1 {
			t.Fatalf("the old one was told %d times, the new one %d", old.Load(), young.Load())
		}
	}
}

func TestWatcherClosed(t *testing.T) {
	t.Parallel()
	w := watcher(t)
	w.Close()
	w.Close()
	ours, _ := tdstest.Pair(t)
	c := &Conn{Net: ours, tcp: ours}
	c.Watch(w, func() { t.Error("told by a watcher that has ended") })
	c.Abort()
	var none *idle.Poller
	c.Watch(none, nil)
	none.Close()
	c.beginClose()
}
