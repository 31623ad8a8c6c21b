package sessionpool

import (
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/tablecheck"
	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/observation/readiness"
)

const (
	// pendingCheckDelay is how soon a client asks again while a self-check is running, or waits for a spare connection.
	pendingCheckDelay = time.Second
	// spareConnectionWait is how long a self-check waits for a spare connection before it is reported as not run. Every
	// login makes the bucket busy for a moment.
	spareConnectionWait = 5 * time.Second
)

// tableFindings follows the self-check that decides whether an observed client's #tables would be saved. The check begins
// with a login's first table.
type tableFindings struct {
	conn    *client.Conn
	backend *backend.Conn // the client's; nil for a dedicated connection
	login   *tablecheck.Login
	subject tablestore.Subject

	wantedAt               time.Time // of the client's first table
	decided, notedUntested bool
	refused                bool            // the verdict allows no table
	unreported             []statement.Pin // of new tables, until the check has ended or cannot run
}

// TablesRefused implements txpool.Observer.
func (f *findings) TablesRefused() bool { return f.tables.refused }

// recordTables records the tables that the shadow has newly assumed to be saved. It returns the time after which the
// client must be reviewed again, or 0.
func (f *findings) recordTables(added []statement.Pin) (due time.Duration) {
	t := &f.tables
	if len(added) > 0 && t.wantedAt.IsZero() {
		t.wantedAt = time.Now()
	}
	t.unreported = append(t.unreported, added[:min(len(added), savedtables.MaxTables-len(t.unreported))]...)
	if !t.wantedAt.IsZero() && !t.decided {
		due = f.pollTableCheck()
	}
	if due != pendingCheckDelay {
		f.reportTables()
	}
	return due
}

// reportTables records the tables that have waited for the self-check, unless it has failed.
func (f *findings) reportTables() {
	t := &f.tables
	for _, p := range t.unreported {
		if !t.refused {
			f.record.Note(readiness.Cause{Reason: readiness.ReasonSavedTables, Object: p.Name, Statement: p.Digest})
		}
	}
	t.unreported = nil
}

func (f *findings) pollTableCheck() (due time.Duration) {
	t := &f.tables
	note := func(text string) { f.record.Note(readiness.Cause{Reason: readiness.ReasonTableCheck, Object: text}) }
	status, v, run := f.config.tableChecks.Poll(t.subject, f.loginForCheck())
	switch status {
	case tablecheck.Pending:
		if run != nil {
			t.conn.Go(func() { // a panic must not end a session that does not depend on the check
				_ = t.conn.Host().Metrics.Panics.Guard(panics.IdleTask, func() error { run(); return nil })
			})
		}
		return pendingCheckDelay
	case tablecheck.Untested:
		if time.Since(t.wantedAt) < spareConnectionWait {
			return pendingCheckDelay
		}
		if !t.notedUntested {
			t.notedUntested = true
			note("has not run")
		}
		return tablecheck.RetryAfter
	case tablecheck.Decided:
	}
	t.decided, t.refused = true, v.Failure != nil
	if t.refused {
		note("has failed: " + v.Failure.Detail)
		return time.Nanosecond // the shadow must take back its assumption
	}
	if v.Disabled != 0 {
		note("has failed for tables with " + v.Disabled.String())
	}
	return 0
}

// loginForCheck returns nil if a further connection would keep a client waiting, or if a program would count it as a user.
func (f *findings) loginForCheck() *tablecheck.Login {
	t := &f.tables
	if onlookers := t.conn.Bucket().Onlookers; t.login == nil || t.backend == nil || onlookers != nil && onlookers.Watched(t.backend) || !f.MayRead() {
		return nil
	}
	return t.login
}
