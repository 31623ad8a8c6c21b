package blocking

import (
	"testing"
	"time"
)

func TestBlockOf(t *testing.T) {
	const x, schema = "LCK_M_X", "LCK_M_SCH_M_LOW_PRIORITY"
	a := NewAnswer([]Wait{
		{52, 51, x, 3},
		{53, 52, x, 2}, // a lock's queue
		{54, 53, schema, 5},
		{55, 54, "LCK_M_SCH_S", 4},
		{56, 55, "LCK_M_SCH_S", 1},
		{60, 60, x, 9},
		{60, 51, x, 1},
		{60, -2, x, 7}, // a parallel query
		{70, 71, x, 1},
		{71, 70, x, 1},
		{72, 71, x, 1}, // a deadlock
		{80, 0, x, time.Hour},
	}, nil)
	for spid, want := range map[SPID]Block{
		52: {Blocker: 51, Direct: 51, Waited: 3},
		53: {Blocker: 51, Direct: 52, Waited: 2},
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
