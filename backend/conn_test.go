package backend

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestAlive(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		do   func(theirs *net.TCPConn)
		want bool
	}{
		{"open", func(*net.TCPConn) {}, true},
		{"closed by the peer", func(c *net.TCPConn) { c.Close() }, false},
		{"reset by the peer", func(c *net.TCPConn) { _ = c.SetLinger(0); c.Close() }, false},
		{"unsolicited bytes", func(c *net.TCPConn) { _, _ = c.Write([]byte("x")) }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ours, theirs := tdstest.Pair(t)
			c := &Conn{Net: ours, tcp: ours}
			if !c.Alive() {
				t.Fatal("dead from the start")
			}
			tc.do(theirs)
			testwait.Until(t, tc.name, func() bool { return c.Alive() == tc.want })
		})
	}
	t.Run("closed here", func(t *testing.T) {
		ours, _ := tdstest.Pair(t)
		c := &Conn{Net: ours, tcp: ours}
		c.Abort()
		if c.Alive() {
			t.Error("alive")
		}
	})
	t.Run("looking takes nothing away", func(t *testing.T) {
		ours, theirs := tdstest.Pair(t)
		c := &Conn{Net: ours, tcp: ours}
		_, _ = theirs.Write([]byte("ab"))
		testwait.Until(t, "bytes", func() bool { return !c.Alive() })
		theirs.Close()
		if got, err := io.ReadAll(ours); string(got) != "ab" || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

// Close must not return before the server has closed its side: only then is
// its session gone and the slot free.
func TestCloseWaitsForTheServer(t *testing.T) {
	t.Parallel()
	ours, theirs := tdstest.Pair(t)
	c := &Conn{Net: ours, tcp: ours}
	closed := make(chan struct{})
	start := time.Now()
	go func() { c.Close(); close(closed) }()
	if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Fatalf("the server saw %v", err)
	}
	select {
	case <-closed:
		if time.Since(start) < closeLinger {
			t.Fatal("closed before the server did")
		}
	default:
	}
	_, _ = theirs.Write([]byte("last words"))
	theirs.Close()
	<-closed
}

func TestCloseGivesUpOnASilentServer(t *testing.T) {
	t.Parallel()
	ours, _ := tdstest.Pair(t)
	start := time.Now()
	testwait.Returns(t, "Close", func() { (&Conn{Net: ours, tcp: ours}).Close() })
	if took := time.Since(start); took < closeLinger/2 {
		t.Errorf("took %v", took)
	}
}

// Abort waits neither for the server nor for a blocked writer. Sending a TLS
// close_notify would have to wait for that writer.
func TestAbort(t *testing.T) {
	t.Parallel()
	certificate := tdstest.Certificate(t, 0)
	for _, name := range []string{"plain", "TLS"} {
		t.Run(name, func(t *testing.T) {
			ours, theirs := tdstest.Pair(t)
			c := &Conn{Net: ours, tcp: ours}
			if name == "TLS" {
				c.Net = tls.Client(ours, &tls.Config{InsecureSkipVerify: true})
				server := tls.Server(theirs, &tls.Config{Certificates: []tls.Certificate{certificate}})
				shaken := make(chan error, 1)
				go func() { shaken <- server.Handshake() }()
				if err := c.Net.(*tls.Conn).Handshake(); err != nil {
					t.Fatal(err)
				}
				if err := <-shaken; err != nil {
					t.Fatal(err)
				}
			}
			var wrote atomic.Int64
			ended := make(chan error, 1)
			go func() {
				for {
					n, err := c.Net.Write(make([]byte, 16<<10))
					if err != nil {
						ended <- err
						return
					}
					wrote.Add(int64(n))
				}
			}()
			last, still := int64(-1), time.Now()
			testwait.Until(t, "the writer is stuck", func() bool {
				if w := wrote.Load(); w != last {
					last, still = w, time.Now()
				}
				return last > 0 && time.Since(still) > 50*time.Millisecond
			})
			testwait.Returns(t, "Abort", c.Abort)
			// A graceful close would shut down the sending side first, which gives EPIPE.
			if err := <-ended; !errors.Is(err, net.ErrClosed) {
				t.Errorf("the writer got %v", err)
			}
			if _, err := io.Copy(io.Discard, theirs); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("the server saw %v, want a reset", err)
			}
		})
	}
}

func TestCloseOverAPipe(t *testing.T) {
	t.Parallel()
	a, b := net.Pipe()
	defer b.Close()
	c := &Conn{Net: a}
	if !c.Alive() {
		t.Error("dead")
	}
	c.Close()
	if _, err := b.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
}
