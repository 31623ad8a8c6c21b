package client

import (
	"cmp"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/usage"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/trace"
	"sluice.internal/sluice.git/tds"
)

// Tracing reports whether any of the node's clients may be traced.
func (p *Profile) Tracing() bool { return p.host.Metrics.Traces.On() }

// Trace adds a line about the client to the node's traces.
func (p *Profile) Trace(l trace.Line) {
	h := p.loadHandshake()
	l.At, l.Client = time.Now(), trace.Client{
		ID: uint64(p.owner.ID()), Bucket: p.bucketID(), Database: h.database, User: h.user, UserAlias: h.userAlias(),
		App: h.app, Host: h.host, Address: p.Address().String(),
	}
	p.host.Metrics.Traces.Add(l)
}

func requestLine(r *Result, u *usage.Update) trace.Line {
	l := u.Line()
	l.Event = "request"
	l.Rows = r.Rows
	l.Error = r.Error
	l.Batches = r.Batches
	l.Reason = r.Reason
	l.Statement, l.WaitReason = cmp.Or(l.Statement, r.Statement), r.WaitReason
	return l
}

// disconnectLine includes the statement that was running, if any. It omits the text of err, which may
// be the server's.
func disconnectLine(u usage.Reading, how bucket.GiveBack, err error) trace.Line {
	l := trace.Line{Event: "disconnect", SPID: u.Backend.SPID, Reason: "the session has ended"}
	if s := u.Statement; s.Running {
		l.Statement = s.Shape.Text
		l.Waited = s.Waited
		l.Served = s.Served
		l.Reason = "the session has ended during a request"
	}
	if e, ok := errors.AsType[*refusal.Error](err); ok && e != nil {
		l.Error = int32(e.Cause)
	}
	if how == bucket.Broken {
		l.Reason += ", and its server connection is unusable"
	}
	return l
}

// LogUnparsed logs the error that stopped w from parsing a response. The error names the token.
func (c *Conn) LogUnparsed(w *tds.Walker, err error) {
	if suppressed, ok := c.host.parseErrorLogLimiter.Allow(struct{}{}, time.Second, time.Now()); ok {
		h := c.loadHandshake()
		c.host.Log.Warn("cannot parse a server response; please report this", "bucket", c.bucketID(), "id", c.owner.ID(), "database", h.database,
			"app", h.app, "statement", c.Usage.LastText(), "offset", w.Offset(), "err", err, "suppressed", suppressed)
	}
}
