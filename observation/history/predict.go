package history

import (
	"math"
	"sort"
	"time"
)

// Pool is a configuration for which waits are predicted.
type Pool struct {
	Limit int
	Nodes int
	// Withheld is how many connections of the limit ordinary requests cannot use, such as those for inspection.
	Withheld int
}

// Wait is the longest wait of a period.
type Wait struct {
	Length time.Duration
	At     time.Time // zero if no request waits
}

func (w *Wait) raise(seconds float32, t *Timeline, i int) {
	const longest = float32(Length / time.Second)
	if length := time.Duration(math.Round(10*float64(min(seconds, longest)))) * time.Second / 10; length > w.Length {
		*w = Wait{length, t.startOf(i)}
	}
}

// Coverage describes the intervals of one mode.
type Coverage struct {
	From, To time.Time
	Measured time.Duration // without Incomplete
	// Incomplete is the time for which a node's share is missing, and IncompleteUntil the end of that time.
	Incomplete      time.Duration
	IncompleteUntil time.Time
	IsIdle          bool // no connection was ever used
	// Held is the most connections that idle clients held for longer than a wave of work, and Pins the most pins.
	Held, Pins int
	HeldAt     time.Time
	// Peak is the highest demand.
	Peak int
	// Limit is the limit of the latest interval, and HighestLimit that of any.
	Limit, HighestLimit int
}

// Coverage sums up the intervals of a mode.
func (t *Timeline) Coverage(mode Mode) Coverage {
	var c Coverage
	for i := range t.intervals {
		v := &t.intervals[i]
		if v.mode != mode {
			continue
		}
		if c.From.IsZero() {
			c.From = t.startOf(i)
		}
		c.To, c.Limit = t.startOf(i+1), int(v.limit)
		c.HighestLimit = max(c.HighestLimit, c.Limit)
		if v.isIncomplete() {
			c.Incomplete += t.Step()
			c.IncompleteUntil = c.To
		} else {
			c.Measured += t.Step()
		}
		if held := int(min(v.held(), v.lasting)); held > c.Held {
			c.Held, c.HeldAt = held, t.startOf(i)
		}
		c.Pins, c.Peak = max(c.Pins, int(v.pins)), max(c.Peak, int(v.peak))
	}
	c.IsIdle = c.Peak == 0
	return c
}

// Prediction is the result of replaying a day with another limit.
type Prediction struct {
	Wait
	// Queued is the longest time for which the queue would not have emptied.
	Queued time.Duration
	// Capped is the longest wait that the measurement itself had at its limit, which was CappedBy.
	Capped   Wait
	CappedBy int
	// IsUnderstated means that the measurement was capped by a higher limit, so Wait may be too short.
	IsUnderstated bool
	// Suffered is the longest measured wait at a limit that was no lower. It is a fact, and no prediction.
	Suffered Wait
}

// Predict returns the waits that the intervals of a mode would have had with p.
func (t *Timeline) Predict(mode Mode, p Pool) Prediction {
	var result Prediction
	q := newReplay(t, p)
	for i := range t.intervals {
		v := &t.intervals[i]
		if v.mode != mode {
			q.empty()
			continue
		}
		wait := q.advance(i)
		if wait == 0 && !v.atLimit {
			continue
		}
		// A node also waits at a generous limit, for slots that it has yet to get.
		isCapped := mode == Pooled && v.atLimit && int(v.peak)+p.Withheld+2*p.Nodes > int(v.limit)
		if isCapped {
			result.addCapped(t, i, p.Limit)
		}
		if mode == Pooled && p.Limit >= int(v.limit) && p.Nodes >= int(v.members) && (isCapped || wait > v.wait) {
			wait = v.wait // the pool was no larger, so the measured wait is a better bound
			q.empty()
		}
		result.raise(wait, t, i)
		result.Queued = max(result.Queued, time.Duration(q.whole.standing)*time.Second)
	}
	return result
}

func (r *Prediction) addCapped(t *Timeline, i, limit int) {
	v, before := &t.intervals[i], r.Capped
	r.Capped.raise(v.wait, t, i)
	if r.Capped != before {
		r.CappedBy = int(v.limit)
	}
	r.IsUnderstated = r.IsUnderstated || limit < int(v.limit)
	if limit <= int(v.limit) {
		r.Suffered.raise(v.wait, t, i)
	}
}

// LowestLimit returns the lowest limit that is known to keep every wait within safe. It returns 0 if there is none,
// because the measurement itself had a longer wait.
func (t *Timeline) LowestLimit(mode Mode, p Pool, safe time.Duration) int {
	serves := func(limit int) bool {
		p.Limit = limit
		r := t.Predict(mode, p)
		return r.Length <= safe && !r.IsUnderstated
	}
	ample := t.Coverage(mode).Peak + p.Withheld + 2*p.Nodes + 1 // also above any limit that has capped the measurement
	if !serves(ample) {
		return 0
	}
	return 1 + sort.Search(ample-1, func(i int) bool { return serves(i + 1) })
}
