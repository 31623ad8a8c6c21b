package testnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

type socket interface {
	net.Conn
	CloseWrite() error
	SetLinger(sec int) error
}

func pair(t *testing.T) (a, b socket) {
	l := Listen(t)
	defer l.Close()
	dialed := Dial(t, l.Addr().String())
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	return dialed.(socket), accepted.(socket)
}

// On Linux, each case also runs on TCP, which shows that the connections in memory behave like it.
func TestConnections(t *testing.T) {
	for name, test := range map[string]func(*testing.T, socket, socket){
		"more than the window, then a half close": func(t *testing.T, a, b socket) {
			sent := bytes.Repeat([]byte("abc"), window)
			go func() {
				_, _ = a.Write(sent)
				_ = a.CloseWrite()
			}()
			if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("read %d bytes, %v", len(got), err)
			}
			_, _ = b.Write([]byte("x"))
			_ = b.Close()
			if got, err := io.ReadAll(a); err != nil || string(got) != "x" {
				t.Errorf("the other direction gave %q, %v", got, err)
			}
		},
		"reset": func(t *testing.T, a, b socket) {
			_, _ = a.SetLinger(0), a.Close()
			if _, err := io.ReadAll(b); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("got %v", err)
			}
		},
		"first write after the peer's close": func(t *testing.T, a, b socket) {
			_ = a.Close()
			if _, err := b.Write([]byte("x")); err != nil {
				t.Errorf("got %v", err)
			}
		},
		"deadline": func(t *testing.T, a, _ socket) {
			_ = a.SetDeadline(time.Now().Add(time.Millisecond))
			if _, err := io.ReadAll(a); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("got %v", err)
			}
		},
		"close during a read": func(t *testing.T, a, _ socket) {
			time.AfterFunc(time.Millisecond, func() { _ = a.Close() })
			if _, err := io.ReadAll(a); !errors.Is(err, net.ErrClosed) {
				t.Errorf("got %v", err)
			}
		},
	} {
		run := func(t *testing.T) {
			a, b := pair(t)
			test(t, a, b)
		}
		t.Run(name+" in memory", func(t *testing.T) { Virtual(t, run) })
		if runtime.GOOS == "linux" {
			t.Run(name+" on TCP", run)
		}
	}
}

func TestHangUpIsReported(t *testing.T) {
	Virtual(t, func(t *testing.T) {
		a, b := pair(t)
		c, reported := a.(*conn), make(chan struct{}, 2)
		c.OnHangUp(func() { reported <- struct{}{} })
		if c.Readable() {
			t.Error("readable before the close")
		}
		_, _ = b.CloseWrite(), b.Close()
		synctest.Wait()
		if len(reported) != 1 || !c.Readable() {
			t.Errorf("reported %d times, readable: %v", len(reported), c.Readable())
		}
	})
}

func TestClosedPortRefusesUntilItReopens(t *testing.T) {
	Virtual(t, func(t *testing.T) {
		l := Listen(t)
		address := l.Addr().String()
		_ = l.Close()
		if _, err := DialHook(t)(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("got %v", err)
		}
		if _, err := ListenHook(t)(t.Context(), "tcp", address); err != nil {
			t.Fatal(err)
		}
		_ = Dial(t, address).Close()
	})
}
