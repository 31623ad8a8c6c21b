package tsql

import (
	"strings"
	"testing"
)

// A session that SINGLE_USER evicts cannot close before it is killed. Otherwise a new session could
// reuse its ID and be killed instead.
func TestEvictedSessionsKeepTheirNumber(t *testing.T) {
	e := testEngine(t)
	mine, other := testSession(t, e, 51), testSession(t, e, 52)
	killed := 0
	closed := make(chan struct{})
	e.opts.Kill = func(spid int) {
		if killed = spid; e.mu.TryLock() {
			e.mu.Unlock()
			t.Error("sessions can close")
		}
		go func() { other.Close(); close(closed) }()
	}
	run(t, other, "USE other")
	got := run(t, mine, "ALTER DATABASE other SET SINGLE_USER WITH ROLLBACK IMMEDIATE")
	<-closed
	if killed != 52 || strings.Contains(got, "error") {
		t.Errorf("ended %d\n%s", killed, got)
	}
}
