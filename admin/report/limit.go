package report

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/observation/history"
)

// The defaults of a Question.
const (
	// SafeWait is a third of the usual command timeout.
	SafeWait = 10 * time.Second
	// MinDuration is a day, less some time for gaps.
	MinDuration = 23 * time.Hour
)

// Question asks whether a limit would have served the measured day.
type Question struct {
	Limit       int
	SafeWait    time.Duration // the longest acceptable wait for a connection
	MinDuration time.Duration // a shorter measurement is TooShort
}

// Answer is the conclusion on a limit.
type Answer string

// The values of Answer.
const (
	Incomplete Answer = "incomplete"
	NotEnough  Answer = "not_enough"
	Capped     Answer = "capped"
	Uncertain  Answer = "uncertain" // the replay does not cover the load, or was too coarse to show that the limit is safe
	TooShort   Answer = "too_short"
	NotPooled  Answer = "not_pooled"
	Enough     Answer = "enough"
)

// answers is in order of precedence for a report on several buckets.
var answers = []Answer{Incomplete, NotEnough, Capped, Uncertain, TooShort, Enough, NotPooled}

// LimitReport answers a Question.
type LimitReport struct {
	Verdict  string        `json:"verdict"`
	Answer   Answer        `json:"answer"`
	Limit    int           `json:"limit"`
	SafeWait float64       `json:"safe_wait_seconds"`
	Time     time.Time     `json:"time"`
	Nodes    []string      `json:"nodes"`
	Missing  []Missing     `json:"missing_nodes,omitempty"`
	Buckets  []LimitBucket `json:"buckets"`
}

// LimitBucket is the answer for one bucket.
type LimitBucket struct {
	ID      string   `json:"id"`
	Answer  Answer   `json:"answer"`
	Summary string   `json:"summary"`
	Notes   []string `json:"notes,omitempty"`
	Day
	LongestWait   float64   `json:"longest_wait_seconds"`
	LongestWaitAt time.Time `json:"longest_wait_at,omitzero"`
	NodeLoss      *NodeLoss `json:"node_loss,omitempty"` // nil for a single node

	wasRaised bool   // the limit has been raised since the waits that spoil the measurement
	doubt     string // see bucketDays.doubt
	waitedAt  int    // the lower limit at which LongestWait was measured, or 0 if it is a prediction
}

// Day sums up the history of a bucket, whatever its limit will be.
type Day struct {
	From       time.Time `json:"from,omitzero"`
	Measured   int       `json:"measured_seconds"`
	Resolution int       `json:"resolution_seconds"`
	// Held is the most connections that idle clients held.
	Held   int       `json:"idle_held"`
	HeldAt time.Time `json:"idle_held_at,omitzero"`
	Pins   int       `json:"peak_pins"`
	// LowestLimit is the lowest limit that keeps waits safe, or 0 if that is unknown.
	LowestLimit int `json:"lowest_safe_limit"`
	// CappedWait is the longest wait that the limit in force caused.
	CappedWait float64 `json:"measured_wait_seconds"`

	Incomplete bool `json:"incomplete,omitempty"` // a node's share is missing

	coverage history.Coverage
	suffered time.Duration // see history.Prediction.Suffered
}

// isUsable reports whether the day's figures can be given as a verdict. d may be nil.
func (d *Day) isUsable() bool { return d != nil && !d.Incomplete && d.LowestLimit > 0 }

// NodeLoss is the prediction for the time after a machine is lost, while its share of the limit is still reserved.
type NodeLoss struct {
	Connections   int       `json:"connections"`
	LongestWait   float64   `json:"longest_wait_seconds"`
	LongestWaitAt time.Time `json:"longest_wait_at,omitzero"`
	LowestLimit   int       `json:"lowest_safe_limit"` // 0 if unknown
	// IsUnderstated means that the limit in force capped the measurement, so the wait may be longer.
	IsUnderstated bool `json:"understated,omitempty"`
	// IsUncertain means that the replay does not cover the load, so the wait may be longer.
	IsUncertain bool `json:"uncertain,omitempty"`
}

// BuildLimit answers the question for each bucket of the parts.
func BuildLimit(parts []Part, q Question, now time.Time) LimitReport {
	f := collectDays(parts)
	r := LimitReport{Limit: q.Limit, SafeWait: q.SafeWait.Seconds(), Time: now, Nodes: f.nodes, Missing: f.missing, Buckets: []LimitBucket{}}
	for _, b := range f.buckets {
		r.Buckets = append(r.Buckets, f.answer(b, q, now))
	}
	r.Answer = Incomplete
	for _, a := range answers {
		if slices.ContainsFunc(r.Buckets, func(b LimitBucket) bool { return b.Answer == a }) {
			r.Answer = a
			break
		}
	}
	r.Verdict = r.describe()
	return r
}

// day sums up the intervals of a mode.
func (f *fleetDays) day(days *bucketDays, t *history.Timeline, mode history.Mode, p history.Pool, safe time.Duration) Day {
	c, prediction := t.Coverage(mode), t.Predict(mode, p)
	d := Day{
		From: c.From, Measured: int(c.Measured / time.Second), Resolution: int(t.Step() / time.Second), Held: c.Held, HeldAt: c.HeldAt, Pins: c.Pins,
		CappedWait: prediction.Capped.Length.Seconds(), Incomplete: len(f.missing) > 0 || c.Incomplete > 0,
		coverage: c, suffered: prediction.Suffered.Length,
	}
	if !c.IsIdle {
		d.LowestLimit = days.lowestLimit(t, mode, p, safe)
	}
	return d
}

func (f *fleetDays) answer(days *bucketDays, q Question, now time.Time) LimitBucket {
	t, pool := history.Merge(days.all, now), days.pool(q.Limit, len(f.nodes))
	p := t.Predict(history.Pooled, pool)
	b := LimitBucket{ID: days.ID, Day: f.day(days, t, history.Pooled, pool, q.SafeWait), LongestWait: p.Length.Seconds(), LongestWaitAt: p.At}
	doubt := days.doubt(t, history.Pooled, pool)
	switch isSafe := p.Length <= q.SafeWait; {
	case b.Incomplete:
		b.Answer = Incomplete
	case b.From.IsZero() && !days.IsPooled:
		b.Answer = NotPooled
	case p.Suffered.Length > q.SafeWait:
		b.Answer = NotEnough
	case p.IsUnderstated || p.Capped.Length > q.SafeWait:
		b.Answer = Capped
	case b.coverage.Measured < q.MinDuration || b.coverage.IsIdle:
		b.Answer = TooShort
	case isSafe && doubt != "":
		b.Answer, b.doubt = Uncertain, doubt
	case isSafe:
		b.Answer = Enough
	case t.Step() > history.Step:
		b.Answer = Uncertain
	default:
		b.Answer = NotEnough
	}
	if pool.Nodes > 1 && !b.coverage.IsIdle {
		b.NodeLoss = predictNodeLoss(t, days, pool, q.SafeWait)
		b.NodeLoss.boundBy(&b, q.SafeWait)
	}
	if p.Capped.Length > 0 {
		atPresent := t.Predict(history.Pooled, days.pool(b.coverage.Limit, pool.Nodes)).Suffered.Length
		b.wasRaised = atPresent == 0 || atPresent <= q.SafeWait && !p.IsUnderstated
		if p.Wait == p.Capped && p.CappedBy < q.Limit {
			b.waitedAt = p.CappedBy
		}
	}
	f.explain(&b, q, p)
	return b
}

// predictNodeLoss assumes that the lost machine had an equal share, and that all programs use the other nodes.
func predictNodeLoss(t *history.Timeline, days *bucketDays, whole history.Pool, safe time.Duration) *NodeLoss {
	others := whole.Nodes - 1
	rest := days.pool(whole.Limit*others/whole.Nodes, others)
	p := t.Predict(history.Pooled, rest)
	return &NodeLoss{
		Connections: rest.Limit, LongestWait: p.Length.Seconds(), LongestWaitAt: p.At, IsUnderstated: p.IsUnderstated,
		IsUncertain: days.doubt(t, history.Pooled, rest) != "",
		LowestLimit: (days.lowestLimit(t, history.Pooled, rest, safe)*whole.Nodes + others - 1) / others,
	}
}

// boundBy makes l no better than the answer for the whole fleet, which also uses the measured waits.
func (l *NodeLoss) boundBy(whole *LimitBucket, safe time.Duration) {
	if whole.LongestWait > l.LongestWait {
		l.LongestWait, l.LongestWaitAt = whole.LongestWait, whole.LongestWaitAt
	}
	if whole.CappedWait > safe.Seconds() {
		l.IsUnderstated, l.LowestLimit = true, 0
	}
}
