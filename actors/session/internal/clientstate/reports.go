package clientstate

import (
	"cmp"
	"hash/maphash"
	"strings"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// The server is trusted over the analyzer. A change that it reports is checked against the client's
// predicted settings before the backend is released, and read back if it cannot be confirmed.

// markEnvUnverified marks the database and language for read-back if the response and the prediction may
// disagree. Whether a change inside dynamic SQL outlives its scope depends on the server.
func (c *Conclusion) markEnvUnverified() {
	s, found := c.state, c.Response
	predicted, login := &s.session.Settings, &s.login.Base
	differs := func(reported, predicted, atLogin string) bool {
		return reported != "" && !strings.EqualFold(reported, cmp.Or(predicted, atLogin))
	}
	scoped := c.Type == tds.PacketRPC && c.Analyzed && c.Verdict.UsesInScope()
	if scoped || differs(found.Database, predicted.Database(), login.Database()) {
		s.server.Reports.Doubt(1 << statement.Database)
	}
	if differs(found.Language, predicted.Language(), login.Language()) {
		s.server.Reports.Doubt(1 << statement.Language)
	}
	if c.KeptLevel != 0 && found.Reset && !found.Failed && !found.Cancelled && !c.KeepsTransaction && !s.login.Traits.Leaves() {
		c.testedLevel = c.KeptLevel
		s.server.Reports.Doubt(1 << statement.Isolation)
	}
}

// checkReports applies the server's reports to the client's settings. It runs only outside
// transactions, where unknown options can be read back at once.
func (c *Conclusion) checkReports() {
	s := c.state
	if !s.server.Reports.Pending() {
		return
	}
	readBacks := &s.login.Policy.readBacks
	cache := readBacks.get()
	login := s.login.Key
	login.Database, login.Language = s.login.Base.Database(), s.login.Base.Language()
	var checked statement.Settings
	checked, c.cacheMisses = s.server.Reports.Check(s.session.Settings, &s.inferred, maphash.Comparable(readBacks.seed, login), cache)
	c.adoptSettings(checked)
}

// adoptSettings records the settings that the client and its backend have now.
func (c *Conclusion) adoptSettings(settings statement.Settings) {
	s := c.state
	s.session.Settle(settings.Relative(s.login.Base), c.Now)
	s.server.SetSettings(s.session.Settings.Forget(c.diverged))
	switch now := &s.session.Settings; {
	case c.testedLevel == 0 || now.Unknown().Has(statement.Isolation):
	case now.Level() == c.testedLevel:
		s.login.Policy.levelAtReset.Store(levelKept)
	case now.Level() == 0:
		s.login.Policy.levelAtReset.Store(levelCleared)
	}
}

// A reset keeps the isolation level on SQL Server and clears it on Azure SQL Database. A client's
// own reset must do what the server's does, so the level is read back after such resets until one
// has shown which kind of server the bucket has.
const (
	levelUntested = iota
	levelKept
	levelCleared
)

// TestsLevel reports whether a reset's effect on the isolation level is still unknown, so that
// Conclusion.KeptLevel is needed.
func (p *Policy) TestsLevel() bool { return p.levelAtReset.Load() == levelUntested }

// AfterReset returns the settings that a client has after it has asked for a reset.
func (p *Policy) AfterReset(before statement.Settings) statement.Settings {
	if p.levelAtReset.Load() == levelCleared {
		return statement.Settings{}
	}
	return before.AfterReset()
}
