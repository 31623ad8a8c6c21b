package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// A transaction that has run without the client's tables may prove impossible to release, for example because a view
// has just gained a lock hint. The tables are then restored inside it. It has not changed them so far, so their copy
// is what a rollback must leave, and is kept as a fallback. An empty marker table shows whether a rollback has come.

// createMarker ends a restore inside a transaction.
func (w preparation) createMarker() error {
	name := savedtables.NewMarkerName()
	if err := w.tableProber().Exec(roundtrip.RestoreTables, "CREATE TABLE "+sqlquote.Name(name)+" (n int NULL)"); err != nil {
		return err
	}
	w.s.Tables.Marker = name
	return nil
}

// checkFallback asks the server how the transaction of the fallback has ended, if it has.
func (c *Client) checkFallback() error {
	if !c.state.CanCheckFallback() {
		return nil
	}
	link := c.untimedLink()
	defer link.close()
	return c.state.CheckFallback(&link.prober)
}

// awaitFallbackCheck precedes a request that needs its client's tables.
func (r arrival) awaitFallbackCheck() error {
	c := r.client
	err := r.wait(delay{reason: wait.ServerError, until: r.queueDeadline(), poll: askAgainAfter, over: func(bool) (bool, error) {
		err := c.checkFallback()
		if query.Answered(err) {
			return err == nil, nil
		}
		if _, alive := (&review{c: c, cause: idlepolicy.Lost, err: err}).run(); !alive {
			return true, errEnded
		}
		return true, nil
	}})
	r.tablesInDoubt = errors.Is(err, errExpired)
	return unlessExpired(err)
}

// refuseIfTablesMayVanish refuses a request for which a fallback is no substitute for tables that a rollback keeps.
func (w preparation) refuseIfTablesMayVanish() error {
	c, r, saved := w.c, w.r, w.c.state.Tables().Fallback
	if r.restoresTables() {
		saved = c.state.SavedTables()
	}
	atRisk := saved != nil && r.analysis.needsTables
	if !atRisk || !r.tablesInDoubt && !(c.machine.Open() && r.outlastsRollback(saved.Copy)) {
		return nil
	}
	why := c.conn.Error(refusal.ValueLost, nil, "the transaction could not be released before they were restored")
	why.Text = "the request was not run, because a rollback could remove or change the client's saved temporary tables"
	why.Remedy = "Roll back, and then repeat the whole transaction."
	return refusedError{why}
}

// outlastsRollback reports whether the request may continue after a rollback, or may advance an identity counter of the
// tables, which a rollback does not undo.
func (r *request) outlastsRollback(saved *savedtables.Copy) bool {
	if _, onlyTransaction := r.transactionRequest(); onlyTransaction || r.msg.typ == tds.PacketBulkLoad {
		return false
	}
	v := &r.analysis.verdict
	advancesCounter := saved.HasIdentity() && v.Effects&(statement.Identity|statement.Bulk) != 0
	return !r.fullyAnalyzed() || v.RunsUnknownCode() || v.Effects&statement.RollsBack != 0 || advancesCounter
}
