package client

import (
	"slices"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/tds"
)

// An incomplete transaction with nothing to store is rolled back when its client commits. With ignores_errors, that commit
// succeeds, as it usually does after a timeout on a direct connection. Such a program gains nothing from an error, and
// some drivers do not recover from a commit that fails on a connection that survives. Other clients get an error.

// EmptyCommitResponse converts the response to the rollback into the response to the commit that it has replaced. It may
// change its argument. failed reports that the commit has got an error.
func (c *Conn) EmptyCommitResponse(rollback []byte, m unserved.Mark) (response []byte, failed bool) {
	v := c.Version()
	done, found := tds.FinalDone(rollback, v)
	if c.IgnoresErrors() {
		unserved.ReportCommit(rollback, v)
		if done.Status&tds.DoneError == 0 {
			c.RecordEmptyCommit(m)
		}
		return rollback, done.Status&tds.DoneError != 0
	}
	if found {
		rollback = rollback[:len(rollback)-len(done.Append(nil, v))]
	}
	tokens := c.Wire.ReportSurvivableError(c.EmptyCommitError(m))
	done.Status |= tds.DoneError
	return done.Append(slices.Concat(rollback, tokens), v), true
}

// RecordEmptyCommit logs and counts a commit that has succeeded although its transaction was incomplete.
func (p *Profile) RecordEmptyCommit(m unserved.Mark) {
	Inc(p.Bucket().Metrics.EmptyCommits)
	h := p.loadHandshake()
	p.host.Log.Warn("commit of an incomplete transaction stored nothing", "bucket", p.bucketID(), "id", p.owner.ID(), "client", p.Address().String(),
		"user", h.user, "database", h.database, "app", h.app, "host", h.host, "reason", m.Why())
}

// EmptyCommitError returns the error for such a commit of a client without ignores_errors.
func (p *Profile) EmptyCommitError(m unserved.Mark) *refusal.Error {
	e := p.Error(refusal.IncompleteTransaction, nil, m.Why()+"; the transaction is rolled back")
	e.Remedy = "Repeat the whole transaction."
	return e
}
