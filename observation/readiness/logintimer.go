package readiness

import "sync"

// LoginTime is the number and the total duration of a bucket's server logins.
type LoginTime struct {
	Count   int64   `json:"count"`
	Seconds float64 `json:"seconds"`
}

// Add includes other logins.
func (t *LoginTime) Add(o LoginTime) {
	t.Count += o.Count
	t.Seconds += o.Seconds
}

// Mean returns the duration of one login in seconds, or 0 if there was none.
func (t *LoginTime) Mean() float64 { return t.Seconds / float64(max(t.Count, 1)) }

// LoginTimer adds up the durations of logins and passes each one on to Metric. It is safe for concurrent
// use.
type LoginTimer struct {
	Metric interface{ Update(seconds float64) }

	mu    sync.Mutex
	total LoginTime
}

// Update records a login.
func (t *LoginTimer) Update(seconds float64) {
	t.Metric.Update(seconds)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.total.Add(LoginTime{1, seconds})
}

// Total returns all logins so far.
func (t *LoginTimer) Total() LoginTime {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.total
}
