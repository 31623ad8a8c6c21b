package txpool

import (
	"cmp"
	"hash/maphash"
	"strings"
	"sync"

	"sluice.internal/sluice.git/actors/session/internal/serverstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// The server is trusted over the analyzer. A change that it reports is checked against the
// client's predicted settings before the backend is released, and read back if in doubt.

// readBacks is the serverstate.Cache of a bucket, made on first use.
type readBacks struct {
	once  sync.Once
	seed  maphash.Seed
	cache *serverstate.Cache
}

func (b *readBacks) get() *serverstate.Cache {
	b.once.Do(func() { b.seed, b.cache = maphash.MakeSeed(), serverstate.NewCache() })
	return b.cache
}

// doubtEnvChanges marks the database and language for read-back if the response and the prediction may
// disagree. Whether a change inside dynamic SQL outlives its scope depends on the server.
func (w *conclusion) doubtEnvChanges() {
	r, predicted, login := w.r, &w.c.state.Settings, &w.c.login.Base
	differs := func(reported, predicted, atLogin string) bool {
		return reported != "" && !strings.EqualFold(reported, cmp.Or(predicted, atLogin))
	}
	scoped := r.msg.typ == tds.PacketRPC && r.analysis.known && r.analysis.verdict.UsesInScope()
	if scoped || differs(w.found.Database, predicted.Database(), login.Database()) {
		w.s.Reports.Doubt(1 << statement.Database)
	}
	if differs(w.found.Language, predicted.Language(), login.Language()) {
		w.s.Reports.Doubt(1 << statement.Language)
	}
	if r.msg.reset {
		w.testLevel()
	}
}

// checkReports applies the server's reports to the client's settings. It runs only outside
// transactions, where unknown options can be read back at once.
func (w *conclusion) checkReports() {
	c := w.c
	if !w.s.Reports.Pending() {
		return
	}
	cache := c.settings.readBacks.get()
	login := maphash.Comparable(c.settings.readBacks.seed, c.login.key)
	var checked statement.Settings
	checked, w.lesson = w.s.Reports.Check(c.state.Settings, &c.inferred, login, cache)
	w.adoptSettings(checked)
}

// adoptSettings records the settings that the client and its backend have now.
func (w *conclusion) adoptSettings(settings statement.Settings) {
	c := w.c
	c.state.Settle(settings.Relative(c.login.Base), w.now)
	w.s.SetSettings(c.state.Settings.Forget(w.diverged))
	w.learnLevel()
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
func (s *Settings) afterOwnReset(before statement.Settings) statement.Settings {
	if s.levelAtReset.Load() == levelCleared {
		return statement.Settings{}
	}
	return before.AfterReset()
}

// testLevel marks the isolation level for read-back if the request's reset can show whether resets
// keep it.
func (w *conclusion) testLevel() {
	c, r, found, level := w.c, w.r, w.found, w.r.analysis.want.Level()
	if level == 0 || c.settings.levelAtReset.Load() != levelUntested {
		return
	}
	if found.Reset && !found.Failed && !found.Cancelled && !r.msg.keepsTransaction() && !c.login.Traits.Leaves() && w.leavesLevel() {
		w.testedLevel = level
		w.s.Reports.Doubt(1 << statement.Isolation)
	}
}

// leavesLevel reports whether the request sets no isolation level, not even the current one.
func (w *conclusion) leavesLevel() bool {
	r, a := w.r, &w.r.analysis
	if !a.known || r.run.long || !a.verdict.Harmless() || a.verdict.Effects&(statement.Unseen|statement.Transactions) != 0 {
		return false
	}
	if r.msg.typ != tds.PacketSQLBatch {
		return true
	}
	v := w.c.settings.Judge.Batch(r.msg.body(), true, statement.Settings{})
	return v.Settings.Level() == 0 && !v.Settings.Unknown().Has(statement.Isolation)
}

// learnLevel records the result of testLevel once the level has been read back.
func (w *conclusion) learnLevel() {
	switch s := &w.c.state.Settings; {
	case w.testedLevel == 0 || s.Unknown().Has(statement.Isolation):
	case s.Level() == w.testedLevel:
		w.c.settings.levelAtReset.Store(levelKept)
	case s.Level() == 0:
		w.c.settings.levelAtReset.Store(levelCleared)
	}
}
