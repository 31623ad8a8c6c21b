package backend

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"sluice.internal/sluice.git/internal/netio/liveness"
	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A server that sends data may still not be receiving any. A server that missed the FIN still has
// the session, and would miss an RST too.
func TestEndThatTheServerDoesNotHear(t *testing.T) {
	testcap.SocketFilter(t)
	t.Parallel()
	c, theirs, told := connWithUnansweredClose(t, 2*time.Second)
	tdstest.Deafen(t, theirs, true)
	if _, err := theirs.Write(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	c.Close()
	select {
	case e := <-told:
		e.Wait()
		if took := time.Since(start); took < 2*time.Second {
			t.Errorf("over after %v: the server's keep-alive takes longer", took)
		}
	default:
		t.Error("the connection counts as ended, and the server has it")
	}
}

// A socket that is briefly in blocking mode can block a concurrent reader until the server sends data,
// even after an abort.
func TestSecondHandleNeverMakesTheSocketBlock(t *testing.T) {
	t.Parallel()
	ours, _ := tdstest.Pair(t)
	raw, err := ours.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var handles sync.WaitGroup
	var done atomic.Bool
	handles.Go(func() {
		defer done.Store(true)
		for range 2000 {
			c, err := dupConn(ours)
			if err != nil {
				t.Error(err)
				return
			}
			_ = c.Close()
		}
	})
	defer handles.Wait()
	for !done.Load() {
		var flags int
		if failed := raw.Control(func(fd uintptr) { flags, err = unix.FcntlInt(fd, unix.F_GETFL, 0) }); failed != nil || err != nil {
			t.Fatal(failed, err)
		}
		if flags&unix.O_NONBLOCK == 0 {
			t.Fatal("the socket blocks")
		}
	}
}

// Windows ends a half-closed connection after two minutes, with the same error as
// for a TCP reset. That proves nothing, because a hung server still has the session.
func TestResetAfterTheSystemsLimitProvesNothing(t *testing.T) {
	t.Parallel()
	ours, theirs := tdstest.Pair(t)
	resetSocket(theirs)
	testwait.Until(t, "the reset arrives", func() bool { return liveness.Info(ours).State == unix.BPF_TCP_CLOSE })
	const left = 300 * time.Millisecond
	e := &Ending{tcp: ours, since: time.Now().Add(-2 * time.Minute), systemLimit: time.Minute, gaveUp: make(chan struct{})}
	close(e.gaveUp) // skips the wait after the read, so that the read can have a long timeout
	if answered := e.wait(testwait.Timeout); answered || !e.unreachable {
		t.Fatalf("the reset counts as the server's answer: %v, as a network error: %v", answered, e.unreachable)
	}
	e.gaveUp = nil
	start := time.Now()
	e.since, e.keepAlive = start.Add(left-MaxUnanswered), time.Second
	e.Wait()
	if took := time.Since(start); took < left {
		t.Errorf("the slot is free %v too early", left-took)
	}
}
