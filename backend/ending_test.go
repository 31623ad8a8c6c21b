package backend

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend/revocable"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// connWithUnansweredClose returns a connection whose server does not acknowledge
// its close promptly, and the channel that receives the calls of Target.Unanswered.
func connWithUnansweredClose(t *testing.T, keepAlive time.Duration) (*Conn, *net.TCPConn, chan *Ending) {
	t.Helper()
	ours, theirs := tdstest.Pair(t)
	told := make(chan *Ending, 2)
	closer := (&Target{ServerKeepAlive: keepAlive, Unanswered: func(e *Ending) { told <- e }}).closer(ours, nil)
	return &Conn{Net: closer.lent, tcp: ours, closer: closer}, theirs, told
}

// Until the server has closed its side, it may still have the session.
func TestEndThatTheServerTakesItsTimeFor(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*Conn){"closed": func(*Conn) {}, "aborted": (*Conn).Abort} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, theirs, told := connWithUnansweredClose(t, 100*time.Millisecond) // the server's kernel responds, so the keep-alive does not end the wait
			stop(c)
			c.Close()
			var e *Ending
			select {
			case e = <-told:
			default:
				t.Fatal("nobody was told that the server may still have the connection")
			}
			done := make(chan struct{})
			go func() { e.Wait(); close(done) }()
			if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Fatalf("the server saw %v", err)
			}
			select {
			case <-done:
				t.Fatal("over before the server has closed")
			case <-time.After(2 * closeLinger):
			}
			theirs.Close()
			<-done
		})
	}
}

func TestEndThatIsAnswered(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]func(c *net.TCPConn, begun func()){
		"closed": func(c *net.TCPConn, _ func()) { c.Close() },
		"reset":  func(c *net.TCPConn, _ func()) { resetSocket(c) },
		"closed after last words": func(c *net.TCPConn, _ func()) {
			_, _ = c.Write(make([]byte, 10_000))
			c.Close()
		},
		"sends without end": func(c *net.TCPConn, begun func()) {
			for b := make([]byte, 64<<10); ; begun() {
				if _, err := c.Write(b); err != nil {
					return
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, theirs, told := connWithUnansweredClose(t, time.Minute)
			begun, done := make(chan struct{}), make(chan struct{})
			begin := sync.OnceFunc(func() { close(begun) })
			go func() {
				answer(theirs, begin)
				begin()
				close(done)
			}()
			<-begun
			c.Close()
			<-done
			if len(told) > 0 {
				t.Error("a connection that has ended counts on")
			}
		})
	}
}

// A reader of an aborted connection gets an error immediately.
func TestAbortWakesTheReader(t *testing.T) {
	t.Parallel()
	c, _, _ := connWithUnansweredClose(t, time.Minute)
	woken := make(chan error)
	go func() {
		_, err := c.Net.Read(make([]byte, 1))
		woken <- err
	}()
	c.Abort()
	if err := <-woken; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the reader got %v", err)
	}
	if c.Alive() {
		t.Error("an aborted connection is alive")
	}
}

// An unreachable server has dropped the connection once its keep-alive expires.
func TestEndOfAnUnreachableServer(t *testing.T) {
	t.Parallel()
	ours, _ := tdstest.Pair(t)
	start := time.Now()
	e := sendFIN(ours, 300*time.Millisecond)
	e.unreachable = true                // simulates a network error
	testwait.Returns(t, "Wait", e.Wait) // must return well before MaxUnanswered
	if took := time.Since(start); took < 250*time.Millisecond {
		t.Errorf("took %s", took)
	}
}

// A session and its bucket may close a connection concurrently. Both calls return once it is closed,
// and the target is notified once.
func TestClosedTwiceAtATime(t *testing.T) {
	t.Parallel()
	c, theirs, told := connWithUnansweredClose(t, time.Minute)
	defer theirs.Close()
	var both sync.WaitGroup
	for range 2 {
		both.Go(c.Close)
	}
	both.Wait()
	if len(told) != 1 {
		t.Errorf("told %d times that the server may still have the connection", len(told))
	}
}

func TestAbortErrorNeedsEvidenceFromTheServer(t *testing.T) {
	t.Parallel()
	const wsaConnAborted = syscall.Errno(10053)
	for name, end := range map[string]func(*net.TCPConn){"open": nil, "RST": func(c *net.TCPConn) { resetSocket(c) }, "FIN": func(c *net.TCPConn) { _ = c.Close() }} {
		ours, theirs := tdstest.Pair(t)
		c := closer{tcp: ours, lent: revocable.New(ours)}
		if end != nil {
			end(theirs)
		} else {
			_ = c.lent.SetReadDeadline(time.Unix(1, 0))
		}
		_, err := c.lent.Read(make([]byte, 1))
		if got := c.begin(ours).closedByServer(wsaConnAborted); got != (end != nil) {
			t.Errorf("%s: after %v, the slot is free: %t", name, err, got)
		}
	}
}
