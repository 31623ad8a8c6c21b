package client

import "sluice.internal/sluice.git/actors/session/internal/unserved"

// IgnoresErrors returns the client's setting ignores_errors.
func (p *Profile) IgnoresErrors() bool {
	t := p.Terms()
	return t != nil && t.IgnoresErrors
}

// UnanalyzedRequest describes a request of the client whose effects are unknown.
func (c *Conn) UnanalyzedRequest() unserved.Request {
	r := unserved.Request{IgnoresErrors: c.IgnoresErrors(), Writes: true, ChangesSession: true}
	switch t := c.Transaction(); {
	case t == EmptyTransaction && !c.Quirks().BeginsByText:
		r.Transaction = unserved.Empty
	case t != NoTransaction:
		r.Transaction = unserved.Started
	}
	return r
}

// CountExtendedWait counts a request that waits beyond queue_timeout outside its bucket's queue.
func (p *Profile) CountExtendedWait() (end func()) {
	m := p.Bucket().Metrics
	m.extendedWaits.Add(1)
	return func() { m.extendedWaits.Add(-1) }
}

// ExtendedWaits returns the number of the bucket's requests that wait beyond queue_timeout.
func (m *BucketMetrics) ExtendedWaits() int64 {
	if m.Pool == nil {
		return m.extendedWaits.Load()
	}
	return m.extendedWaits.Load() + m.Pool.Extended.Load()
}
