package txpool

import (
	"cmp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// A ROLLBACK removes the tables that were restored in its transaction, and the node cannot act in the middle of a request.
// If the request begins with that ROLLBACK, the node rolls back first, and restores the tables outside the transaction.
// Any other ROLLBACK is usually in an error handler that does not run. So the request runs if the server would report the
// missing table, and is refused only otherwise (refuseIfTablesMayVanish). That decision needs the current version of
// all the request's code, so the request waits for it.

// rollbackRisk is what a request that may use #tables after a ROLLBACK has put at stake.
type rollbackRisk struct {
	ahead   bool     // the node has rolled back the transaction, and the request's own ROLLBACK is to end an empty one
	exposed []string // the tables that a ROLLBACK in the request would remove, before a possible use
	missed  bool     // the request has missed one of them
	// outdated means that the request's stored code may have changed, and that the check for changes has failed.
	outdated bool
}

// rollBackForTables rolls back the transaction ahead of a batch that begins with a ROLLBACK, if that would remove tables
// that the batch needs. The transaction is then deferred, like a released one.
func (r arrival) rollBackForTables() error {
	c := r.client
	if !r.beginsWithRollback() || planTables(r.request).atRisk(c).Len() == 0 {
		return nil
	}
	named := c.machine.Transaction() != 0
	if err := r.rollBackAhead(); !query.Answered(err) {
		if _, alive := (&review{c: c, cause: idlepolicy.Lost, err: err}).run(); !alive {
			return errEnded
		}
	}
	if named && c.machine.Deferred() {
		r.restoreDescriptor()
	}
	return nil
}

// beginsWithRollback reports whether the request's first statement ends the open transaction of a client with #tables.
func (r arrival) beginsWithRollback() bool {
	c := r.client
	isWholeBatch := r.msg.typ == tds.PacketSQLBatch && r.msg.complete && !r.msg.givenUp()
	if c.state.Tables() == nil || !c.machine.Open() || !isWholeBatch || c.state.SavedTables() == nil && !c.state.OwnTables().CanCheckFallbacks() {
		return false
	}
	r.analyze()
	canDefer := c.defersApplicationBegin() && r.analysis.want.Executes() && r.endsKnownTransaction(new(tds.TransMgr))
	if r.effects()&statement.RollsBack == 0 || !canDefer {
		return false
	}
	control := statement.ReadControl(r.msg.body())
	return control.RollsBack && !control.Named
}

func (r arrival) rollBackAhead() error {
	c := r.client
	link := c.untimedLink()
	defer link.close()
	ended, err := link.prober.RollBackAhead(c.machine.Transaction())
	if !ended {
		return err
	}
	r.rollback.ahead = true
	r.fallbacksChecked = false
	c.deferAgain(true)
	return cmp.Or(err, c.state.SettleEnded(&link.prober, c.conn.Now()))
}

// checkMissingTable explains to the client why the server has not found a table, unless its response has begun.
func (f *relayedResponse) checkMissingTable() {
	risk, message := &f.r.rollback, strings.ToLower(f.summary.MissingTable)
	isMissing := func(table string) bool {
		_, rest, found := strings.Cut(message, strings.ToLower(table))
		return found && (rest == "" || !isNameByte(rest[0]))
	}
	if risk.missed || !slices.ContainsFunc(risk.exposed, isMissing) {
		return
	}
	risk.missed = true
	f.r.client.state.OwnTables().ExpectHiddenUses()
	if f.forwardedBytes == 0 {
		f.precedeWithError(rollbackRemovedTable(f.r.client))
	}
}

// readCodeForTables brings the stored code of a request up to date, if a ROLLBACK in it would remove tables. Either the
// server confirms the code, or a check begins after the request has arrived.
func (w preparation) readCodeForTables() error {
	c, r := w.c, w.r
	if r.analysis.tables == nil || !c.machine.Open() || !r.analysis.want.Executes() {
		return nil
	}
	if err := r.analysis.tables.confirmCalls(w); err != nil {
		return w.retryAfter(err)
	}
	p := r.analysis.tables
	runsCode := !r.fullyAnalyzed() || r.effects()&(statement.Writes|statement.Unseen) != 0
	if !p.Unknown || !runsCode || p.SilentAfterRollback.All() || p.atRisk(c).Len() == 0 {
		return nil
	}
	current := false
	err := w.lendBackendWhile(func(wake func()) (waits bool, _ error) {
		current, waits = storedcode.AwaitCheck(&c.code, r.verdictSoFar(), r.msg.start, wake)
		if !current {
			return waits, nil
		}
		r.analyze()
		return c.code.Precede(r.verdictSoFar().Unread(), wake), nil
	})
	r.rollback.outdated = !current
	return err
}

// silentAfterRollback returns the tables that a request may miss without an error, after a ROLLBACK. Code that the node
// has failed to read may use any table that way.
func (p *tablePlan) silentAfterRollback(r *request) statement.TableNames {
	if r.rollback.outdated || len(r.analysis.verdict.Unread()) > 0 {
		return statement.AllTables()
	}
	return p.SilentAfterRollback
}

// errorInRest is refuseIfTablesMayVanish for a long request with verdict v, just before its last packet is sent.
func (risk *rollbackRisk) errorInRest(r *request, v *statement.Verdict) error {
	c := r.client
	if len(risk.exposed) == 0 || !slices.ContainsFunc(risk.exposed, statement.MayMissSilently(v, c.code.Known).Has) {
		return nil
	}
	c.state.OwnTables().ExpectHiddenUses()
	return tablesMayVanish(c).why
}

func isNameByte(b byte) bool { return b == '_' || '0' <= b && b <= '9' || 'a' <= b && b <= 'z' }

func rollbackRemovedTable(c *Client) *refusal.Error {
	why := c.conn.Error(refusal.ValueLost, nil, "they were restored inside the transaction, and are available again now")
	why.Text = "the request may have run only in part, because its rollback has removed saved temporary tables"
	why.Remedy = "Roll back, and then repeat the whole transaction."
	return why
}

// markIfIncomplete marks the client at the end of the request, if its transaction lacks writes. That is so after a missed
// table, and if the request's own ROLLBACK has not followed that of the node.
func (risk *rollbackRisk) markIfIncomplete(r *request) {
	c, found := r.client, &r.response.summary.Transaction
	owesRollback := risk.ahead && !found.Aborted && !found.RolledBack
	if !owesRollback && !risk.missed || !c.mayBeInTransaction() {
		return
	}
	s := r.describeSkip(r.action(), rollbackRemovedTable(c))
	s.Writes = true
	s.RanInPart = risk.missed
	c.conn.RecordSkip(s)
}
