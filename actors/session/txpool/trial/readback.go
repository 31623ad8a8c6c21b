package trial

import (
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// readBack reads options, and then probes each kind of state that can be uncertain.
func (t *trial) readBack(narrow bool) {
	var isNarrow atomic.Bool
	isNarrow.Store(narrow)
	read := func() {
		t.must(t.link.Prober().ReadBack(&t.state, &isNarrow))
		t.require(isNarrow.Load() == narrow, "%w", statement.ErrReadBack)
	}
	t.run(setOptions + " SET XACT_ABORT ON")
	t.eachImplicitMode(func(s *statement.Settings) {
		before := *s
		const lost = 1<<statement.DateFirst | 1<<statement.LockTimeout | 1<<statement.XactAbort
		t.state.Settle(s.Forget(lost|1<<statement.Language|1<<statement.Isolation|1<<statement.Database), time.Now())
		read()
		t.require(before.Adopt(*s, lost) == before && !t.state.Pinned(), "the options that were read differ from those that were set")
		t.eachUncertainPin(read)
	})
}

// eachUncertainPin tests the query that checks whether a pin is still needed. For each kind of pin,
// it tells the analyzer that a statement such as CREATE TABLE #t has failed, which leaves the pin
// uncertain. The statement never runs. It then calls the given function to ask the server.
func (t *trial) eachUncertainPin(read func()) {
	for _, c := range []struct {
		reason statement.Reason
		sql    string
		ends   bool // the probe must end the pin, with any login and database
	}{
		{statement.TempTable, "CREATE TABLE #sluice_verify_absent (n int)", true},
		{statement.Cursor, "DECLARE sluice_verify CURSOR GLOBAL FOR SELECT 1", true},
		{statement.AppLock, "EXEC sp_getapplock @Resource = N'sluice_verify', @LockMode = 'Shared', @LockOwner = 'Session'", true},
		{statement.IdentityInsert, "SET IDENTITY_INSERT sluice_verify ON", true},
		{statement.ExecuteAs, "EXECUTE AS USER = 'sluice_verify_absent'", false},
		{statement.XMLDocument, "DECLARE @d int EXEC sp_xml_preparedocument @d OUTPUT, N'<a/>'", false},
		{statement.SingleUser, "ALTER DATABASE CURRENT SET SINGLE_USER", false},
	} {
		t.runStep("the query for the pin "+c.reason.String(), func() {
			t.analyze(c.sql, true)
			t.require(t.state.Question() != "", "the analyzer has no question")
			read()
			t.require(!c.ends || !t.pinnedBy(c.reason), "the server reports state that does not exist")
			t.state = statement.State{Settings: t.state.Settings}
		})
	}
}

func (t *trial) pinnedBy(r statement.Reason) bool {
	return slices.ContainsFunc(t.state.Pins(), func(p statement.Pin) bool { return p.Reason == r })
}

// readContext sets values, and reads them as if stored code had computed them.
func (t *trial) readContext() {
	t.run(setContextInfo)
	hasKeys := t.attempt(setKey) && t.attempt(setReadOnlyKey)
	t.eachImplicitMode(func(s *statement.Settings) {
		now := time.Now()
		t.state.Settle(s.Adopt(statement.Settings{}, 1<<statement.SessionKeys).Forget(1<<statement.ContextInfo), now)
		if hasKeys {
			t.state.Pin(statement.SessionContext, "sluice_verify", "", now)
			t.state.Pin(statement.SessionContextReadOnly, "sluice_verify_fixed", "", now)
		}
		t.must(t.link.Prober().ReadBack(&t.state, new(atomic.Bool)))
		for _, p := range t.state.Pins() {
			t.require(false, "the value of %s cannot be read", p.Name)
		}
		t.require(len(s.ContextInfo()) >= 4 && s.ContextInfo()[:4] == "0x51", "CONTEXT_INFO is %q, expected 0x51", s.ContextInfo())
	})
}
