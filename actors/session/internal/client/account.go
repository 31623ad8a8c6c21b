package client

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/timeout"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// account is the usage.Account of a client: it adds the client's costs and errors to the tables
// and metrics of its node and bucket.
type account struct{ p *Profile }

// Born implements usage.Account.
func (a account) Born() time.Time { return a.p.acceptedAt }

// AddLeases implements usage.Account.
func (a account) AddLeases(waited, held time.Duration) {
	if t := a.p.host.Metrics.Tenants; t != nil {
		t.Spent(a.tenant(), waited, held)
	}
}

// AddRequest implements usage.Account.
func (a account) AddRequest(cost workload.Cost) {
	if t := a.p.Bucket().Traffic; t != nil {
		t.Add(cost)
	}
}

// AddStatement implements usage.Account.
func (a account) AddStatement(at time.Time, shape *workload.Shape, sum workload.Sum) {
	h := &a.p.hello
	a.p.host.Metrics.Statements.Add(at, a.p.Bucket().ID, shape, workload.Who{User: h.user, App: h.app}, sum)
}

func (a account) tenant() tenantstats.Tenant {
	h := a.p.loadHandshake()
	return tenantstats.Tenant{Bucket: a.p.bucketID(), Database: h.database, Login: h.user, App: h.app}
}

// Statement identifies the SQL that a request runs.
type Statement = usage.Statement

// Describe identifies a request's statement. body excludes the headers, and may be truncated.
func (c *Conn) Describe(typ tds.PacketType, body []byte) (s Statement) {
	if table := c.host.Metrics.Statements; table != nil {
		s = usage.Describe(table, typ, body, c.Version())
	}
	if timeout.LogsStatement(c.timeouts.Load()) {
		s.Digest = usage.Digest(typ, body, c.Version())
	}
	return s
}

// Running records the statement of the request that began at the given time.
func (c *Conn) Running(s Statement, began time.Time) { c.Usage.BeginStatement(s, began, c.Pins.Any()) }

// JudgeBackend records the outcome of a request on b: success, or failure with the given error
// number. The result says whether other clients may use b. A backend that returns the same error to
// successive clients is logged and counted as failing.
func (c *Conn) JudgeBackend(b *backend.Conn, failed bool, number int32) backend.Soundness {
	if !failed {
		b.Failures.Served()
		return backend.Sound
	}
	s := b.Failures.Failed(uint64(c.owner.ID()), number)
	if s == backend.Failing {
		Inc(c.Bucket().Metrics.Failing)
		c.host.Log.Warn("closing backend: it returns the same error to successive clients", "bucket", c.Bucket().ID, "spid", b.SPID, "error", number)
	}
	return s
}
