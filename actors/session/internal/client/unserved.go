package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/tds"
)

// IgnoresErrors returns the client's setting ignores_errors.
func (p *Profile) IgnoresErrors() bool {
	t := p.Terms()
	return t != nil && t.IgnoresErrors
}

// UnanalyzedRequest describes a request of the client whose effects are unknown.
func (c *Conn) UnanalyzedRequest() unserved.Request {
	r := unserved.Request{IgnoresErrors: c.IgnoresErrors(), ChangesSession: true}
	switch t := c.Transaction(); {
	case t == EmptyTransaction && !c.Quirks().BeginsByText:
		r.Transaction = unserved.Empty
	case t != NoTransaction:
		r.Transaction = unserved.Started
	}
	return r
}

// MarkedClient describes the client for its mark.
func (c *Conn) MarkedClient(t unserved.Transaction, hasWritten bool) unserved.Client {
	q := c.Quirks()
	return unserved.Client{Transaction: t, HasWritten: hasWritten, Pooled: q.PoolsWithoutReset(), Legacy: q.BeginsByText || c.IgnoresErrors()}
}

// DelayedByStall reports whether a stall of the node may have delayed a request that was read at the given time.
func (p *Profile) DelayedByStall(read time.Time) bool { return p.host.Stalls.Delayed(read) }

// ReportSurvivableError is ReportError for a client that stays connected.
func (w *Wire) ReportSurvivableError(err error) []byte {
	tokens, _ := w.ReportError(err)
	lowerSeverity(tokens, w.profile.hello.version)
	return tokens
}

// lowerSeverity rewrites the ERROR tokens in place, so that drivers keep their connection.
func lowerSeverity(tokens []byte, v tds.Version) {
	const (
		classOffset    = 5 // after Number and State (MS-TDS 2.2.7.10)
		userErrorClass = 16
	)
	for len(tokens) > 0 {
		token, body, rest, err := tds.NextToken(tokens, v)
		if err != nil {
			return
		}
		if token == tds.TokenError && len(body) > classOffset {
			body[classOffset] = min(body[classOffset], userErrorClass)
		}
		tokens = rest
	}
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
