package txpool

import (
	"fmt"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// setIsolation gives the client the level that its BEGIN names; 0 names none. The level outlasts
// the transaction, even an empty one, so a backend that the client holds is owed it.
func (p *Pool) setIsolation(level byte) {
	if level == 0 {
		return
	}
	p.state.Settle(p.state.Settings.WithIsolation(level), time.Now())
	if p.lease == nil {
		return
	}
	s := p.session()
	if s.owedLevel = level; s.settings.WithIsolation(level) == s.settings {
		s.owedLevel = 0
	}
}

// restoreLevel gives a backend that the client has kept the level that it is owed. A backend that
// was just acquired gets the level with the other settings.
func (w preparation) restoreLevel() error {
	s := w.s
	if s.owedLevel != 0 && !w.r.run.fresh {
		level := statement.Settings{}.WithIsolation(s.owedLevel)
		sql, _ := statement.Replay(level.Forget(1<<statement.Isolation), level, statement.Settings{}) // every level has a SET
		q := query.Batch(roundtrip.Setup, sql, w.p.conn.Version())
		if open := w.p.core.Transaction(); open != 0 {
			tds.SetTransaction(q.Body, open)
		}
		s.settings = s.settings.Forget(1 << statement.Isolation) // a cancelled SET may have run
		result, err := w.r.Run(q)
		if err != nil {
			return err
		}
		if result.Error != nil {
			return fmt.Errorf("%w: %w", errSettingsRefused, result.Error)
		}
		s.settings = s.settings.WithIsolation(s.owedLevel)
	}
	s.owedLevel = 0
	return nil
}

// A reset keeps the isolation level on SQL Server and clears it on Azure SQL Database. A client's
// own reset must do what the server's does, so the level is read back after such resets until one
// has shown which kind of server the bucket has.

// What a reset does to the isolation level.
const (
	levelUntested = iota
	levelKept
	levelCleared
)

// afterOwnReset returns the settings that a client has after it has asked for a reset.
func (p *Pool) afterOwnReset(s statement.Settings) statement.Settings {
	if p.settings.levelAtReset.Load() == levelCleared {
		return statement.Settings{}
	}
	return s.AfterReset()
}

// testLevel has the level read back if the request's reset can show what resets do to it.
func (p *Pool) testLevel(r *request, s *backendSession) {
	found, level := &r.response.found, r.judged.want.Level()
	if !r.msg.reset || level == 0 || p.settings.levelAtReset.Load() != levelUntested {
		return
	}
	if found.Reset && !found.Failed && !found.Cancelled && !r.keepsTransaction() && !p.login.traits.Leaves() && r.leavesLevel() {
		r.run.testedLevel = level
		s.reports.Doubt(1 << statement.Isolation)
	}
}

// leavesLevel reports whether the request sets no isolation level, not even the one it has.
func (r *request) leavesLevel() bool {
	j := &r.judged
	if !j.known || r.run.long || !j.verdict.Harmless() || j.verdict.Effects&(statement.Unseen|statement.Transactions) != 0 {
		return false
	}
	if r.msg.typ != tds.PacketSQLBatch {
		return true
	}
	v := r.pooling.settings.Judge.Batch(r.payload()[r.msg.headers.Size:], true, statement.Settings{})
	return v.Settings.Level() == 0 && !v.Settings.Unknown().Has(statement.Isolation)
}

// learnLevel records the result of testLevel once the level has been read back.
func (p *Pool) learnLevel(r *request) {
	switch s := &p.state.Settings; {
	case r.run.testedLevel == 0 || s.Unknown().Has(statement.Isolation):
	case s.Level() == r.run.testedLevel:
		p.settings.levelAtReset.Store(levelKept)
	case s.Level() == 0:
		p.settings.levelAtReset.Store(levelCleared)
	}
}
