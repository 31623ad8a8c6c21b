package txpool

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// This file restores the tables that a tablePlan lacks.

// restoresTables reports whether the request needs saved tables that its backend does not have.
func (r *request) restoresTables() bool {
	return r.analysis.tables.missing(r.client, r.client.machine.Open()).Len() > 0
}

// releaseForTables releases a transaction that keeps a new request from getting its client's tables outside it.
func (r arrival) releaseForTables() error {
	c, own := r.client, r.client.state.OwnTables()
	blocked := func() bool { return c.machine.Open() && own.Missing(statement.AllTables()).Len() > 0 }
	if c.state.Tables() == nil || r.msg.givenUp() || r.msg.reset || !blocked() && !own.CanCheckFallbacks() {
		return nil
	}
	r.analyze()
	if err := planTables(r.request).awaitLookup(r.request); err != nil {
		return err
	}
	p := planTables(r.request)
	if p.needsFallback(c) || own.CanCheckFallbacks() && own.FallbacksAreStale() && !r.queryWouldInterfere() {
		if err := r.awaitFallbackCheck(); err != nil {
			return err
		}
	}
	if !blocked() {
		return nil
	}
	own.AllowRelease(true)
	defer own.AllowRelease(false)
	o := c.state.SessionObstacle()
	if mayRelease := o.Temporary() || o == readonly.Failed; p.missing(c, !mayRelease).Len() == 0 {
		return nil
	}
	return r.releaseTransaction()
}

// provideTables restores the saved tables that the request needs. It also completes the cleanup of an earlier save or
// restore.
func (w preparation) provideTables() error {
	c, p, left := w.c, w.r.analysis.tables, &w.s.Tables
	left.Restored, left.Marker, left.Marked = false, "", nil
	if p == nil || c.state.Tables() == nil {
		return nil
	}
	if !c.machine.Open() { // otherwise readCodeForTables has done it
		if err := p.confirmCalls(w); err != nil {
			return w.retryAfter(err)
		}
		p = w.r.analysis.tables
	}
	if err := p.refuseIfTablesMayVanish(w); err != nil {
		return err
	}
	missing := p.missing(c, c.machine.Open())
	if missing.Len() == 0 {
		if err := p.checkBeforeTransaction(w); err != nil {
			return w.retryAfter(err)
		}
		return w.revertForRequest()
	}
	err := w.restoreTables(missing)
	if err == nil {
		left.Restored = true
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

func (w preparation) restoreTables(missing *savedtables.Copy) error {
	c, server, left := w.c, restoreLink{w}, &w.s.Tables
	if err := c.borrowSession(w.tableProber()); err != nil {
		return err
	}
	wasPartial := left.Partial
	if wasPartial {
		if err := w.tableProber().Exec(roundtrip.RestoreTables, dropSQL(missing.Names())); err != nil {
			return err
		}
	}
	left.Copy, left.Partial = c.state.SavedTables().ID, true
	if err := w.checkServer(server, missing.Features()); err != nil {
		return err
	}
	if err := c.tableConn(server).Restore(context.Background(), missing); err != nil {
		return err
	}
	if c.machine.Open() { // the copy stays partial, because a rollback may follow even if the request never runs
		return w.createMarker(missing.Names())
	}
	left.Present, left.Partial = slices.Concat(left.Present, missing.Names()), wasPartial
	return nil
}

// checkServer runs the self-check on a server that has not passed it, as after a failover. The request has no other way
// to run, so it neither waits for another client's check nor accepts an earlier failure. The check cannot run in a
// transaction, where the last verdict counts.
func (w preparation) checkServer(server savedtables.Server, needed savedtables.Features) error {
	subject, checks := w.c.checkSubject(), &w.c.login.Policy.Server.TableChecks
	if subject == w.c.state.Tables().ProvedFor {
		return nil
	}
	if w.c.machine.Open() {
		return checks.Allow(subject, w.c.state.Tables().ProvedFor, needed)
	}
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

// checkBeforeTransaction runs a due self-check before a transaction that may need saved tables later. The request itself
// needs none, so it runs whatever the outcome.
func (p *tablePlan) checkBeforeTransaction(w preparation) error {
	c, checks := w.c, &w.c.login.Policy.Server.TableChecks
	if !p.inTransaction || c.machine.Open() || c.state.SavedTables() == nil {
		return nil
	}
	subject := c.checkSubject()
	if subject == c.state.Tables().ProvedFor {
		return nil
	}
	switch standing, _ := checks.Begin(subject, time.Now()); standing {
	case tablestore.Passed, tablestore.Failed:
		return nil
	case tablestore.Due:
		defer checks.Abandon(subject)
	case tablestore.Running:
		if checks.Allow(subject, c.state.Tables().ProvedFor, 0) == nil {
			return nil
		}
	}
	if err := c.borrowSession(w.tableProber()); err != nil {
		return err
	}
	_, err := c.runSelfCheck(context.Background(), restoreLink{w}, subject)
	if f, ok := errors.AsType[*savedtables.Failure](err); ok && f.Reason != savedtables.Interrupted {
		return nil
	}
	return err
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
