package clientstate

import (
	"cmp"
	"hash/maphash"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// The server is trusted over the analyzer. A change that it reports is checked against the client's
// predicted settings before the backend is released, and read back if it cannot be confirmed.

// markEnvUnverified schedules a read-back of the database or language if the server has reported a
// different value than the analyzer predicted. It also does so after a USE in an RPC's dynamic SQL,
// because servers differ in whether that change lasts. If KeptLevel asks for a test of the reset,
// the isolation level is read back too.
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
	cleanReset := found.Reset && !found.Failed && !found.Cancelled && !c.KeepsTransaction
	if c.KeptLevel != 0 && cleanReset && !s.login.Traits.Leaves() {
		c.testedLevel = c.KeptLevel
		s.server.Reports.Doubt(1 << statement.Isolation)
	}
}

// checkReports compares the client's predicted settings with the state changes that the server has
// reported. Options that it cannot confirm become unknown. It runs only outside a transaction, so
// that those options can be read back at once.
func (c *Conclusion) checkReports() {
	s := c.state
	if !s.server.Reports.Pending() {
		return
	}
	readBacks := &s.login.Policy.Server.readBacks
	cache := readBacks.get()
	login := s.login.Key
	login.Database, login.Language = s.login.Base.Database(), s.login.Base.Language()
	var checked statement.Settings
	checked, c.cacheMisses = s.server.Reports.Check(s.session.Settings, &s.inferred, maphash.Comparable(readBacks.seed, login), cache)
	c.adoptSettings(checked)
}

// adoptSettings stores the current settings of the client and its backend. If the request tested
// whether a reset keeps the isolation level, adoptSettings also stores the result for the whole
// bucket.
func (c *Conclusion) adoptSettings(settings statement.Settings) {
	s := c.state
	s.session.Settle(settings.Relative(s.login.Base), c.Now)
	s.server.SetSettings(s.session.Settings.Forget(c.diverged))
	switch now := &s.session.Settings; {
	case c.testedLevel == 0 || now.Unknown().Has(statement.Isolation):
	case now.Level() == c.testedLevel:
		s.login.Policy.Server.levelAtReset.Store(levelKept)
	case now.Level() == 0:
		s.login.Policy.Server.levelAtReset.Store(levelCleared)
	}
}

// The values of ServerFacts.levelAtReset. A reset keeps the isolation level on SQL Server, but clears it
// on Azure SQL Database. When a client asks for a reset, the node must behave like the bucket's
// server. So it reads the level back after clients' resets until it knows which behavior applies.
const (
	levelUntested = iota
	levelKept
	levelCleared
)

// TestsLevel reports whether a reset's effect on the isolation level is still unknown, so that
// Conclusion.KeptLevel is needed.
func (p *Policy) TestsLevel() bool { return p.Server.levelAtReset.Load() == levelUntested }

// AfterReset returns the settings that a client has after it has asked for a reset.
func (p *Policy) AfterReset(before statement.Settings) statement.Settings {
	if p.Server.levelAtReset.Load() == levelCleared {
		return statement.Settings{}
	}
	return before.AfterReset()
}
