package handover

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/platform/sockets"
	"sluice.internal/sluice.git/internal/testing/testleak"
)

func TestMain(m *testing.M) { testleak.Main(m) }

func newLinkPair(t *testing.T) (a, b *Link) {
	t.Helper()
	near, far := net.Pipe()
	a, b = NewLink(near), NewLink(far)
	t.Cleanup(a.Close)
	t.Cleanup(b.Close)
	a.Serve()
	b.Serve()
	return a, b
}

func TestCalls(t *testing.T) {
	a, b := newLinkPair(t)
	Handle(b, "double", func(_ context.Context, request json.RawMessage) (any, error) {
		var n int
		err := json.Unmarshal(request, &n)
		return 2 * n, err
	})
	var n int
	if err := a.Call(t.Context(), "double", 21, &n); err != nil || n != 42 {
		t.Errorf("got %d, %v", n, err)
	}
	if err := a.Call(t.Context(), "double", "text", &n); err == nil {
		t.Error("the handler's error was lost")
	}
	if err := a.Call(t.Context(), "of a later version", nil, nil); err == nil || !strings.Contains(err.Error(), "unknown call") {
		t.Errorf("unknown call: %v", err)
	}
	b.Close()
	if err := a.Call(t.Context(), "double", 1, &n); !errors.Is(err, ErrClosed) {
		t.Errorf("after the other side has closed: %v", err)
	}
}

// A process that fails reports why and exits. The caller must get that reason, not ErrClosed.
func TestResultOfTheLastStepArrives(t *testing.T) {
	for range 100 {
		a, b := newLinkPair(t)
		go func() {
			if done, err := b.Await(t.Context(), "prepare", nil); err == nil {
				done(errors.New("port in use"))
			}
			b.Close()
		}()
		if err := a.Step(t.Context(), "of a later version", nil); err == nil || !strings.Contains(err.Error(), "unexpected step") {
			t.Fatalf("unknown step: %v", err)
		}
		if err := a.Step(t.Context(), "prepare", nil); err == nil || err.Error() != "port in use" {
			t.Fatal(err)
		}
	}
}

func TestStepReportsWhyItWasGivenUp(t *testing.T) {
	a, _ := newLinkPair(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	tooLate := errors.New("too late")
	cancel(tooLate)
	if err := a.Step(ctx, "prepare", nil); !errors.Is(err, tooLate) {
		t.Error(err)
	}
}

func supervised(t *testing.T) (*Supervisor, *Lifeline) {
	t.Helper()
	s, l, err := NewSupervisor()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.conn.Close() })
	s.Follow(nil)
	return s, l
}

func TestSupervisorTellsACrashFromAShutdown(t *testing.T) {
	for _, want := range []error{nil, ErrCrashed} {
		s, l := supervised(t)
		err := errors.Join(l.Serving(os.Getpid()), record{Event: "of a later version"}.write(l.conn))
		if want == nil {
			err = errors.Join(err, l.Stopped())
		}
		l.Close()
		if err != nil {
			t.Fatal(err)
		}
		if listening, err := s.Wait(); listening != nil || !errors.Is(err, want) {
			t.Errorf("got %v, %v; want %v", listening, err, want)
		}
		if err := s.Signal(syscall.Signal(0)); err != nil {
			t.Error("the serving process is not known:", err)
		}
	}
}

// A socket that is passed on keeps its waiting clients. It stays non-blocking, because the process
// that passes it on is still accepting.
func TestSocketsArePassedOn(t *testing.T) {
	old, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	waiting, err := net.Dial("tcp", old.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()
	s, l := supervised(t)
	var sent sockets.Sockets
	err = errors.Join(sent.Leave(old), l.Exec(&sent))
	sent.Close()
	l.Close()
	if err != nil {
		t.Fatal(err)
	}
	received, err := s.Wait()
	if err != nil {
		t.Fatal(err)
	}
	defer received.Close()
	fds, _ := received.Descriptors()
	if flags, err := unix.FcntlInt(uintptr(fds[0]), unix.F_GETFL, 0); err != nil || flags&unix.O_NONBLOCK == 0 {
		t.Errorf("the socket has the flags %#x, %v", flags, err)
	}
	old.Close()
	next, err := received.Listen(&net.ListenConfig{}, old.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	c, err := next.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.RemoteAddr().String() != waiting.LocalAddr().String() {
		t.Errorf("accepted %v, not %v", c.RemoteAddr(), waiting.LocalAddr())
	}
}

// The main process and the old process of an upgrade may run an earlier release, so these records must
// not change.
func TestRecordFormat(t *testing.T) {
	got, err := json.Marshal([]any{
		record{Event: eventHello, Version: Version, PID: 7},
		record{Event: eventSockets, Systemd: []bool{true}},
		eventServing, eventStopped, eventExec, recordSize, linkVariable,
		frame{ID: 1, Kind: "k", Step: true, Body: json.RawMessage("1"), Error: "e"},
	})
	const want = `[{"event":"hello","version":2,"pid":7},{"event":"sockets","systemd":[true]},"serving","stopped","exec",1024,` +
		`"LISTEN_HANDOVER_FD",{"id":1,"kind":"k","step":true,"body":1,"error":"e"}]`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}
