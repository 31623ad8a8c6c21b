package blocking

import (
	"testing"
	"time"
)

func TestBlockOf(t *testing.T) {
	const x, schema = "LCK_M_X", "LCK_M_SCH_M_LOW_PRIORITY"
	a := NewAnswer([]Wait{
		{52, 51, x, 3, ""},
		{53, 52, x, 2, "row"}, // a lock's queue
		{54, 53, schema, 5, ""},
		{55, 54, "LCK_M_SCH_S", 4, ""},
		{56, 55, "LCK_M_SCH_S", 1, ""},
		{60, 60, x, 9, ""},
		{60, 51, x, 1, ""},
		{60, -2, x, 7, ""}, // a parallel query
		{70, 71, x, 1, ""},
		{71, 70, x, 1, ""},
		{72, 71, x, 1, ""}, // a deadlock
		{80, 0, x, time.Hour, ""},
	}, nil)
	for spid, want := range map[SPID]Block{
		52: {Blocker: 51, Direct: 51, Waited: 3},
		53: {Blocker: 51, Direct: 52, Waited: 2, Lock: Lock{x, "row"}},
		54: {Blocker: 51, Direct: 53, Waited: 5, ChangesSchema: true},
		56: {Blocker: 54, Direct: 55, Waited: 1},
		60: {Blocker: -2, Direct: -2, Waited: 7},
		51: {}, 70: {}, 72: {}, 80: {},
	} {
		if got, blocked := a.BlockOf(spid); got != want || blocked != (want != Block{}) {
			t.Errorf("session %d: %+v, %t; want %+v", spid, got, blocked, want)
		}
	}
}

func TestInactive(t *testing.T) {
	waits := []Wait{{Waiter: 60, Blocker: 51, For: time.Minute}, {Waiter: 60, Blocker: 52, For: time.Second}, {Waiter: 61, Blocker: -2}}
	a := NewAnswer(waits, map[SPID]Session{51: {Idle: 5 * time.Second}, 52: {Running: true}})
	for spid, want := range map[SPID]time.Duration{51: 4 * time.Second, 52: 0, 60: time.Second, -2: 0} {
		if got := a.Inactive(spid); got != want {
			t.Errorf("session %d: %v, want %v", spid, got, want)
		}
	}
}
