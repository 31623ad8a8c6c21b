package txpool

import (
	"context"
	"errors"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A request gets its client's saved tables, unless it cannot reach them and leaves the client free to get them later. A
// rollback would remove tables that were restored in a transaction. So a transaction without them may only read, and is
// released before they are restored. If that proves impossible, see tablefallback.go.

// mayNeedTables reports whether the analyzed request must run with its client's #tables.
func (r *request) mayNeedTables() bool {
	c, a := r.client, &r.analysis
	if r.msg.reset || r.msg.ignored || r.next.wanted {
		return false
	}
	if m, ok := r.transactionRequest(); ok {
		ends := m.Type == tds.TMCommit || m.Type == tds.TMRollback && m.Name == "" // a wrong name leaves the transaction open
		return !ends || m.BeginNext && c.tran.Decide(c.transactionState(r, m.Isolation), &m.TransMgr, m.Guarded) == deferred.Forward
	}
	v := &a.verdict
	if !r.fullyAnalyzed() || c.state.MayKeepBackend() || v.Settings.Unfollowed() != 0 || v.Changes().Unreadable() != 0 {
		return true
	}
	inTransaction := c.machine.Open() || c.machine.Deferred() || v.Effects&statement.Transactions != 0
	if inTransaction && !(c.defersApplicationBegin() && c.state.MayReleaseReads(&a.want) && c.state.MayReleaseReads(&v.Settings)) {
		return true
	}
	needs, lookup := c.code.NeedsTables(v)
	r.analysis.tableLookup = lookup
	return needs
}

// tableLookupWait is how long a read waits for the lookup that may spare it a restore, and the server another save.
const tableLookupWait = 50 * time.Millisecond

// restoresTables reports whether the request needs saved tables that its backend does not have.
func (r *request) restoresTables() bool {
	return r.analysis.needsTables && r.client.state.LacksTables()
}

// releaseForTables releases a transaction that keeps a new request from getting its client's tables.
func (r arrival) releaseForTables() error {
	c := r.client
	blocked := func() bool { return c.machine.Open() && c.state.LacksTables() }
	if c.state.Tables() == nil || r.msg.givenUp() || !blocked() && !c.state.CanCheckFallback() {
		return nil
	}
	r.analyze()
	if !r.mayNeedTables() {
		return nil
	}
	if err := r.awaitFallbackCheck(); err != nil || !blocked() {
		return err
	}
	return r.releaseTransaction()
}

// provideTables restores the client's saved tables if the request needs them. It also completes the cleanup of an earlier
// save or restore.
func (w preparation) provideTables() error {
	c, r := w.c, w.r
	if c.state.Tables() == nil || r.msg.reset {
		return nil
	}
	if err := w.refuseIfTablesMayVanish(); err != nil {
		return err
	}
	if !r.restoresTables() {
		return w.revertForRequest()
	}
	err := w.restoreTables()
	if err == nil {
		c.conn.Bucket().Metrics.SavedTables.Restores.Add(1)
		return w.revertForRequest()
	}
	if err = w.retryAfter(err); !errors.Is(err, query.ErrCancelled) {
		c.conn.Bucket().Metrics.SavedTables.RestoreFailures.Add(1)
	}
	return err
}

// revertForRequest reverts the session, if it is borrowed. The same batch begins a deferred transaction where possible.
func (w preparation) revertForRequest() error {
	c, want := w.c, &w.r.analysis.want
	switch {
	case w.s.Tables.Revert == "":
		return nil
	case w.beginsDeferred() && w.s.Has(want) && w.s.AcceptsSpares() && c.canUsePlainBegin(want):
		return w.retryAfter(c.revertWith(w.tableProber(), func(sql string) error { return w.link.Apply(sql, want, true) }))
	}
	return w.retryAfter(c.revertSession(w.tableProber()))
}

func (w preparation) restoreTables() error {
	c, saved, server := w.c, w.c.state.SavedTables(), restoreLink{w}
	if err := c.borrowSession(w.tableProber()); err != nil {
		return err
	}
	if w.s.Tables.Copy != 0 {
		if err := w.tableProber().Exec(roundtrip.RestoreTables, dropSQL(saved.Copy.Names())); err != nil {
			return err
		}
	}
	w.s.Tables.Copy, w.s.Tables.Marker = serversession.PartialCopy, ""
	if err := w.checkServer(server); err != nil {
		return err
	}
	if err := c.tableConn(server).Restore(context.Background(), saved.Copy); err != nil {
		return err
	}
	if c.machine.Open() { // the copy stays partial, because a rollback may follow even if the request never runs
		return w.createMarker()
	}
	w.s.Tables.Copy = saved.ID
	return nil
}

// checkServer runs the self-check on a server that has not passed it, as after a failover. The request has no other way
// to run, so it neither waits for another client's check nor accepts an earlier failure.
func (w preparation) checkServer(server savedtables.Server) error {
	subject, checks := w.c.checkSubject(), &w.c.login.Policy.Server.TableChecks
	if subject == w.c.state.Tables().ProvedFor {
		return nil
	}
	needed := w.c.state.SavedTables().Copy.Features()
	standing, verdict := checks.Begin(subject, time.Now())
	if standing == tablestore.Passed && verdict.Disabled&needed == 0 {
		return nil
	}
	if standing == tablestore.Due {
		defer checks.Abandon(subject)
	}
	disabled, err := w.c.runSelfCheck(context.Background(), server, subject)
	if err != nil {
		return err
	}
	return disabled.Allow(needed)
}

// dropSQL returns a batch that drops what an incomplete restore has left.
func dropSQL(tables []string) string {
	var sql strings.Builder
	sql.WriteString(savedtables.Settings)
	for _, name := range tables {
		quoted := sqlquote.Name(name)
		sql.WriteString("IF OBJECT_ID(" + sqlquote.Unicode("tempdb.."+quoted) + ") IS NOT NULL DROP TABLE " + quoted + "\n")
	}
	return sql.String()
}

// retryAfter turns an error in a borrowed session into a failed setup. A backend that is still usable is not closed,
// because the cause may be this client's tables alone.
func (w preparation) retryAfter(err error) error {
	failure, usable := errors.AsType[*savedtables.Failure](err)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, query.ErrCancelled), usable && failure.Reason == savedtables.Interrupted:
		return query.ErrCancelled
	case usable:
	case query.Answered(err):
		failure = queryFailure(err)
	default:
		return err
	}
	w.r.attempt.queryFailure = roundtrip.Failure{Purpose: roundtrip.TablesRestore, Database: w.c.login.Key.Database, User: w.c.login.Key.User, Err: failure}
	w.c.conn.Bucket().Metrics.Failures.Report(w.r.attempt.queryFailure)
	if !w.c.machine.Free() {
		return repeatable{failure}
	}
	w.r.recordFailedSetup(failure)
	w.s.RequireReset()
	return errPostponed
}
