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
	if used := m.used; used != 0 {
		t.Errorf("%d bytes are still used", used)
	}
}

func TestSavesTakeTurns(t *testing.T) {
	t.Parallel()
	var m Memory
	m.SetLimit(16 << 20)
	first, second, third, small := m.Reserve(), m.Reserve(), m.Reserve(), m.Reserve()
	expect := func(r *Reservation, bytes int64, want Admission) {
		t.Helper()
		if got := r.Work(bytes); got != want {
			t.Fatalf("%d bytes: got %d, want %d", bytes, got, want)
		}
	}
	expect(&first, 13<<20, NoRoom)
	expect(&first, 2<<20, Admitted)
	expect(&second, 2<<20, Admitted)
	expect(&third, 2<<20, Later) // large saves have a quarter of the budget
	expect(&small, 1<<20, Admitted)
	expect(&first, 8<<20, Admitted) // one that has begun may finish
	expect(&first, 10<<20, Later)
	second.Free()
	small.Free()
	expect(&first, 11<<20, Admitted)
	first.Resize(6 << 20)
	expect(&third, 7<<20, NoRoom) // a copy does not end by itself
	expect(&third, 6<<20, Admitted)
	first.Free()
	third.Free()
	if m.used != 0 || m.working != 0 || m.large != 0 {
		t.Errorf("%d, %d and %d bytes are still counted", m.used, m.working, m.large)
	}
}

func TestOneClientRunsEachSelfCheck(t *testing.T) {
	t.Parallel()
	var c Checks
	s, now := Subject{Login: "a"}, time.Now()
	expect := func(s Subject, at time.Time, want Standing) {
		t.Helper()
		if got, v := c.Begin(s, at); got != want || (v.Failure != nil) != (want == Failed) {
			t.Errorf("got %d, %v, want %d", got, v, want)
		}
	}
	expect(s, now, Due)
	expect(s, now, Running)
	expect(Subject{Login: "a", Address: "standby"}, now, Due)
	c.Abandon(s)
	expect(s, now, Due)
	c.end(s, Verdict{Failure: &savedtables.Failure{Reason: savedtables.SelfCheckFailed}}, now)
	c.Abandon(s)
	expect(s, now.Add(RecheckAfter-1), Failed)
	expect(s, now.Add(RecheckAfter), Due)
	c.end(s, Verdict{Disabled: 1}, now)
	expect(s, now.Add(RecheckAfter-1), Passed)
	expect(s, now.Add(RecheckAfter), Due)
	c.end(s, Verdict{}, now)
	expect(s, now.Add(24*time.Hour), Passed)
	for i := range 2 * maxChecks {
		c.end(Subject{Login: strconv.Itoa(i)}, Verdict{}, now)
	}
	if n := c.results.Len(); n != maxChecks {
		t.Errorf("%d results are kept", n)
	}
}

func TestTheLastVerdictStandsWhileACheckRuns(t *testing.T) {
	var c Checks
	now, primary := time.Now(), Subject{Address: "primary"}
	standby, patched := Subject{Address: "standby"}, Subject{Address: "standby", Product: [4]byte{16}}
	c.Begin(standby, now)
	c.Begin(patched, now)
	if err := c.Allow(standby, primary, 1); err != nil {
		t.Errorf("a server with the same build: %v", err)
	}
	if c.Allow(patched, primary, 0) == nil {
		t.Error("a server with another build is allowed before its check has ended")
	}
	c.end(patched, Verdict{Disabled: 1}, now)
	if standing, _ := c.Begin(patched, now.Add(RecheckAfter)); standing != Due {
		t.Fatalf("the standing is %d", standing)
	}
	c.advance(patched, savedtables.Progress{})
	if other, disabled := c.Allow(patched, primary, 2), c.Allow(patched, primary, 1); other != nil || disabled == nil {
		t.Errorf("during the second check: %v for another feature, and %v for the disabled one", other, disabled)
	}
}
