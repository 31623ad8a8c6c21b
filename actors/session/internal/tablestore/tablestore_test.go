package tablestore

import (
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend/savedtables"
)

func TestLargeCopiesLeaveRoomForSmallOnes(t *testing.T) {
	t.Parallel()
	var m Memory
	m.SetLimit(8 << 20)
	first, second, small := m.Reserve(), m.Reserve(), m.Reserve()
	if !first.Resize(5<<20) || second.Resize(2<<20) {
		t.Error("large copies may not take exactly three quarters")
	}
	if !small.Resize(1<<20) || m.HasRoom() {
		t.Error("a small copy may not fill the budget")
	}
	for _, r := range []*Reservation{&first, &second, &small, &small, new(Reservation)} {
		r.Free()
	}
	if used := m.used.Load(); used != 0 {
		t.Errorf("%d bytes are still used", used)
	}
}

func TestOneClientRunsEachSelfCheck(t *testing.T) {
	t.Parallel()
	var c Checks
	s, now := Subject{Login: "a"}, time.Now()
	expect := func(s Subject, at time.Time, want Standing) {
		t.Helper()
		if got, failure := c.Begin(s, at); got != want || (failure != nil) != (want == Failed) {
			t.Errorf("got %d, %v, want %d", got, failure, want)
		}
	}
	expect(s, now, Due)
	expect(s, now, Running)
	expect(Subject{Login: "a", Address: "standby"}, now, Due)
	c.Abandon(s)
	expect(s, now, Due)
	c.End(s, &savedtables.Failure{Reason: savedtables.SelfCheckFailed}, now)
	c.Abandon(s)
	expect(s, now.Add(RecheckAfter-1), Failed)
	expect(s, now.Add(RecheckAfter), Due)
	c.End(s, nil, now)
	expect(s, now.Add(24*time.Hour), Passed)
	for i := range 2 * maxChecks {
		c.End(Subject{Login: strconv.Itoa(i)}, nil, now)
	}
	if n := c.results.Len(); n != maxChecks {
		t.Errorf("%d results are kept", n)
	}
}
