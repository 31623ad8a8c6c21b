package main

import (
	"math/rand/v2"
	"time"
)

const (
	s  = time.Second
	ms = time.Millisecond

	// dayLength is when programs stop beginning new work.
	dayLength = 70 * s
)

// A load gives each of its programs a script. The same seed gives the same scripts.
type load struct {
	name, description string
	programs          int
	script            func(program int, r *rand.Rand) []step
}

// A step is one unit of a program's work. It begins after its pause, but not before its time of day.
type step struct {
	kind      kind
	at, pause time.Duration
	length    time.Duration
}

type kind int

const (
	query kind = iota // the server works for the step's length
	edit              // a transaction stays idle for the step's length
	pin               // the program keeps its connection from then on
)

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return (low + time.Duration(r.Int64N(int64(high-low)))).Round(ms)
}

// fill repeats next until the steps would take the given time without any wait.
func fill(length time.Duration, next func() step) (steps []step) {
	for elapsed := time.Duration(0); ; {
		st := next()
		if elapsed += st.pause + st.length; elapsed > length {
			return steps
		}
		steps = append(steps, st)
	}
}

func browse(r *rand.Rand, length time.Duration) []step {
	return fill(length, func() step { return step{pause: between(r, 3*s, 12*s), length: between(r, 50*ms, 300*ms)} })
}

func repeat(n int, st step) []step {
	steps := make([]step, n)
	for i := range steps {
		steps[i] = st
	}
	return steps
}

var allDayEdit = []step{{kind: edit, length: dayLength}}

var loads = []load{
	{"wave", "15 open edits; 90 programs start a query of 2 s at once", 105, func(i int, _ *rand.Rand) []step {
		if i < 15 {
			return allDayEdit
		}
		return []step{{at: 28 * s, length: 2 * s}}
	}},
	{"batch", "60 programs at once run 6 queries of 1 s without a pause", 60, func(int, *rand.Rand) []step {
		return repeat(6, step{at: 15 * s, length: s})
	}},
	{"late-pins", "100 programs browse; 30 of them pin late in the day", 100, func(i int, r *rand.Rand) []step {
		if i < 30 {
			return append(browse(r, 35*s), step{kind: pin, at: between(r, 38*s, 50*s)})
		}
		return browse(r, dayLength)
	}},
	{"slow-queries", "80 programs browse; 20 others run a query of 25 s", 100, func(i int, r *rand.Rand) []step {
		if i < 20 {
			return []step{{at: between(r, 20*s, 26*s), length: 25 * s}}
		}
		return browse(r, dayLength)
	}},
	{"clinic", "150 programs mix reads, edits of 5 to 25 s and reports of 2 s", 150, func(_ int, r *rand.Rand) []step {
		return fill(dayLength, func() step {
			st := step{pause: between(r, 2*s, 20*s), length: between(r, 50*ms, 300*ms)}
			if dice := r.IntN(100); dice < 20 {
				st.kind, st.length = edit, between(r, 5*s, 25*s)
			} else if dice < 25 {
				st.length = 2 * s
			}
			return st
		})
	}},
	{"busy", "20 open edits; 100 programs run queries of 0.1 to 2 s, 1 to 5 s apart", 120, func(i int, r *rand.Rand) []step {
		if i < 20 {
			return allDayEdit
		}
		return fill(dayLength, func() step { return step{pause: between(r, s, 5*s), length: between(r, 100*ms, 2*s)} })
	}},
	{"shift-change", "24 edits end; within 6 s, 110 programs then start with queries of 0.4, 2 and 0.8 s, and 12 of them pin", 134, func(i int, r *rand.Rand) []step {
		if i < 24 {
			return []step{{kind: edit, length: between(r, 22*s, 27*s)}}
		}
		steps := []step{{at: between(r, 26*s, 32*s), length: 400 * ms}, {length: 2 * s}, {pause: 500 * ms, length: 800 * ms}}
		if i < 36 {
			steps = append(steps, step{kind: pin})
		}
		return steps
	}},
	{"timers", "16 open edits; 90 programs poll for 0.5 s every 6 s; 25 others run a report of 7 s within 10 s", 131, func(i int, r *rand.Rand) (steps []step) {
		switch {
		case i < 16:
			return allDayEdit
		case i < 41:
			return []step{{at: between(r, 25*s, 35*s), length: 7 * s}}
		}
		for at := between(r, 0, 6*s); at < dayLength; at += 6 * s {
			steps = append(steps, step{at: at, length: 500 * ms})
		}
		return steps
	}},
}
