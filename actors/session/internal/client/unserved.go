package client

import (
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
)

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

// LogIncomplete reports that the client's transaction has become incomplete.
func (p *Profile) LogIncomplete(m unserved.Mark) {
	who := p.Client()
	p.host.Log.Warn("transaction is incomplete; its client must roll back", "bucket", who.Bucket, "user", who.User, "app", who.App, "reason", m.Why())
}

// IncompleteError returns the error for a request that would continue an incomplete transaction.
func (p *Profile) IncompleteError(m unserved.Mark) *refusal.Error {
	e := p.Error(refusal.IncompleteTransaction, nil, m.Why())
	e.Fatal = true // so that the driver does not recover the session
	return e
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
