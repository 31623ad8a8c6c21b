package txpool

import (
	"errors"
	"slices"

	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/wait"
)

// A transaction that has written or locked cannot be released, so the tables that it needs later are restored inside it.
// It has not changed them so far, so their copy is what a rollback must leave, and is kept as a fallback. An empty marker
// table shows whether a rollback has undone the restore.

// createMarker ends a restore inside a transaction.
func (w preparation) createMarker(restored []string) error {
	name := savedtables.NewMarkerName()
	if err := w.tableProber().Exec(roundtrip.RestoreTables, "CREATE TABLE "+sqlquote.Name(name)+" (n int NULL)"); err != nil {
		return err
	}
	w.s.Tables.Marker, w.s.Tables.Marked = name, restored
	return nil
}

// checkFallbacks asks the server how the transactions of the fallbacks have ended, if they have.
func (c *Client) checkFallbacks() error {
	if !c.state.OwnTables().CanCheckFallbacks() {
		return nil
	}
	link := c.untimedLink()
	defer link.close()
	return c.state.OwnTables().CheckFallbacks(&link.prober)
}

// needsFallback reports whether the request needs a table that a rollback may have removed.
func (p *tablePlan) needsFallback(c *Client) bool {
	own := c.state.OwnTables()
	return p != nil && own.CanCheckFallbacks() && slices.ContainsFunc(own.Fallbacks().Names(), p.Needed.Has)
}

// awaitFallbackCheck brings the client's fallbacks up to date before a request.
func (r arrival) awaitFallbackCheck() error {
	c := r.client
	err := r.wait(delay{reason: wait.ServerError, until: r.queueDeadline(), poll: askAgainAfter, over: func(bool) (bool, error) {
		err := c.checkFallbacks()
		if query.Answered(err) {
			return err == nil, nil
		}
		if _, alive := (&review{c: c, cause: idlepolicy.Lost, err: err}).run(); !alive {
			return true, errEnded
		}
		return true, nil
	}})
	r.fallbacksChecked = err == nil
	if errors.Is(err, errExpired) {
		return nil
	}
	return err
}

// refuseIfTablesMayVanish refuses a request for which a fallback is no substitute for tables that a rollback keeps.
func (p *tablePlan) refuseIfTablesMayVanish(w preparation) error {
	c, r := w.c, w.r
	if !r.fallbacksChecked && p.needsFallback(c) { // the check has failed, or the request's code has changed since it arrived
		switch err := c.state.OwnTables().CheckFallbacks(w.tableProber()); {
		case err == nil:
		case query.Answered(err):
			return tablesMayVanish(c)
		default:
			return err
		}
	}
	t := c.state.Tables()
	if !c.state.PinnedBy(statement.Cursor) {
		t.UnderCursors = statement.TableNames{}
	}
	if !c.machine.Open() {
		return nil
	}
	atRisk := p.atRisk(c)
	late := slices.DeleteFunc(atRisk.Names(), func(name string) bool { return !p.Named.Has(name) })
	t.UsedLate = t.UsedLate.With(statement.TablesNamed(late...))
	underCursors := slices.ContainsFunc(atRisk.Names(), t.UnderCursors.Has)
	if statement.DeclaresCursor(r.verdictSoFar()) {
		t.UnderCursors = t.UnderCursors.With(statement.TablesNamed(atRisk.Names()...))
	}
	// An identity counter can be read only between requests, and a rollback does not undo it.
	const insertsAndRollsBack = statement.Identity | statement.RollsBack
	losesCounter := r.effects()&insertsAndRollsBack == insertsAndRollsBack && slices.ContainsFunc(atRisk.Counted(), p.Changed.Has)
	silent := p.silentAfterRollback(r)
	losesCursor := underCursors && silent.Has(statement.TablesOfCursors)
	if losesCounter || losesCursor || slices.ContainsFunc(atRisk.Names(), silent.Has) {
		c.state.OwnTables().ExpectHiddenUses() // the application may generate the names of its tables
		return tablesMayVanish(c)
	}
	r.rollback.exposed = slices.DeleteFunc(atRisk.Names(), func(name string) bool {
		return !p.Unknown && !p.AfterRollback.Has(name) || c.state.OwnTables().Dropped(name)
	})
	return nil
}

// atRisk returns the tables that the request needs, and that a rollback of the open transaction would remove.
func (p *tablePlan) atRisk(c *Client) *savedtables.Copy {
	needed, _ := c.state.OwnTables().Fallbacks().Split(p.Needed.Has)
	return needed.With(p.missing(c, true))
}

func tablesMayVanish(c *Client) refusedError {
	why := c.conn.Error(refusal.ValueLost, nil, "they must be restored inside this transaction, and the request may use them after a ROLLBACK, or runs code that Sluice cannot read")
	why.Text = "the request was not run, because a rollback could remove or change the client's saved temporary tables"
	why.Remedy = "Roll back, and then repeat the whole transaction."
	return refusedError{why}
}
