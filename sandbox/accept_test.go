package sandbox

import (
	"net"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// exhaustedListener is out of file descriptors in its first accept.
type exhaustedListener struct {
	net.Listener
	failed bool
}

func (l *exhaustedListener) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, syscall.EMFILE
	}
	return l.Listener.Accept()
}

// A benchmark's clients share the descriptors of its process with the server, and can use them all.
func TestServerOutlastsShortageOfDescriptors(t *testing.T) {
	s, _ := startFake(t, Options{})
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	err = s.closeListener()
	s.ln = ln
	s.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	s.wg.Go(func() { s.accept(&exhaustedListener{Listener: ln}) })

	connect(t, s, tds.Login7{}).batch("select 1") // both fail the test without an answer
}
