package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/tds"
)

// A request gets the saved tables that it can reach. A rollback would remove tables that were restored in a transaction,
// so one that has only read is released first. Any other gets some tables in advance (earlyTables), and the rest as
// in tablefallback.go.

// tablePlan is what a request needs of its client's #tables.
type tablePlan struct {
	clientstate.TableUse
	lookup  *storedcode.Lookup // may show that fewer tables are needed; usually nil
	confirm string             // see storedcode.TableCheck
	// inTransaction means that the request may run in a transaction, or leave one.
	inTransaction bool
}

// tableLookupWait is how long a request waits for the lookup that may spare it a restore, and the server another save.
const tableLookupWait = 50 * time.Millisecond

// planTables returns the plan for an analyzed request, or nil if its client has no #tables.
func planTables(r *request) *tablePlan {
	c, v := r.client, &r.analysis.verdict
	own := c.state.OwnTables()
	// Uncommitted code is unreadable too. Observe mode learns this, so that pooling need not refuse a request for it.
	if v.RunsUnreadableCode() || len(v.Unread()) > 0 && c.code.UncommittedCode() {
		own.ExpectHiddenUses()
	}
	if c.state.Tables() == nil || r.msg.reset {
		return nil
	}
	p := new(tablePlan)
	if r.msg.ignored || r.next.wanted || r.msg.typ == tds.PacketBulkLoad {
		return p
	}
	if m, ok := r.transactionRequest(); ok {
		p.planTransactionRequest(r, &m)
		return p
	}
	p.TableReach, p.Makes = own.Reach(v), statement.MakesTables(v)
	if p.SilentAfterRollback.All() {
		own.ExpectHiddenUses()
	}
	p.Unknown = p.Unknown || !r.fullyAnalyzed() || r.analysis.unresolvedHandle || own.MayBeObstructed() || r.callsUnconfirmed
	if !p.Unknown {
		check := c.code.CheckTables(&p.TableReach, v)
		p.Unknown, p.lookup, p.confirm = check.Unknown, check.Lookup, check.Confirm
	}
	if p.Needed = p.Named; p.Unknown || statement.MayObstructRestore(v) {
		p.Needed = statement.AllTables()
	}
	if c.state.PinnedBy(statement.Cursor) { // a cursor outlasts the rollback that removes its table, and OPEN names none
		p.Needed = p.Needed.With(c.state.Tables().UnderCursors)
	}
	if r.transactionKind(v) != unserved.Autocommit {
		own.NoteUseAfterRollback(p.AfterRollback)
	}
	if c.machine.Open() || c.machine.Deferred() || v.Effects&statement.Transactions != 0 {
		p.planTransaction(r)
	}
	return p
}

// planTransactionRequest plans a request that only begins, saves or ends a transaction.
func (p *tablePlan) planTransactionRequest(r *request, m *statement.TransactionText) {
	c := r.client
	p.inTransaction = true
	ends := m.Type == tds.TMCommit || m.Type == tds.TMRollback && m.Name == "" // a wrong name leaves the transaction open
	switch {
	case ends && (!m.BeginNext || c.tran.Decide(c.transactionState(r, m.Isolation), &m.TransMgr, m.Guarded) != deferred.Forward):
	case !ends && m.Type != tds.TMBegin && m.Type != tds.TMSave && m.Type != tds.TMRollback: // a distributed transaction
		p.Needed = statement.AllTables()
	case mayBeSnapshot(new(r.analysis.want.WithIsolation(m.Isolation))), mayBeSnapshot(&r.analysis.want):
		p.Early = statement.AllTables()
	default:
		p.Early = earlyTables(c)
	}
}

// planTransaction adds the tables that a transaction should have before it becomes impossible to release.
func (p *tablePlan) planTransaction(r *request) {
	c, a, early := r.client, &r.analysis, earlyTables(r.client)
	p.inTransaction = true
	switch {
	case mayBeSnapshot(&a.want), mayBeSnapshot(&a.verdict.Settings):
		p.Early = statement.AllTables()
	case early.Empty():
	case !c.defersApplicationBegin(), !c.state.MayReleaseReads(&a.want), !c.state.MayReleaseReads(&a.verdict.Settings), !c.code.ReadsPlainly(&a.verdict):
		p.Early = early
	}
}

// earlyTables returns the tables that are unsafe to restore inside a transaction, or likely to be needed there. An identity
// counter is lost if its request rolls back, stored code often continues after a ROLLBACK, and the clients of an
// application send the same error handlers.
func earlyTables(c *Client) statement.TableNames {
	own := c.state.OwnTables()
	early, saved := c.state.Tables().UsedLate, own.Copy()
	switch {
	case saved.Len() == 0:
		return early
	case own.HasHiddenUses():
		return statement.AllTables()
	}
	inCode := storedcode.MentionedTables(&c.code)
	likely, _ := saved.Split(func(name string) bool { return inCode.Has(name) || own.UsedAfterRollback(name) })
	return early.With(statement.TablesNamed(likely.Names()...)).With(statement.TablesNamed(saved.Counted()...))
}

// mayBeSnapshot reports whether a transaction may run under snapshot isolation, which forbids CREATE INDEX (error 3964).
func mayBeSnapshot(s *statement.Settings) bool {
	return s.Level() == statement.Snapshot || s.Unknown().Has(statement.Isolation)
}

// uses reports whether the request may use a table that exists, or create one. p may be nil, as for the following methods.
func (p *tablePlan) uses(c *Client) bool {
	return p != nil && (p.Makes || c.state.OwnTables().Have(p.Needed))
}

// missing returns the saved tables that must be restored before the request.
func (p *tablePlan) missing(c *Client, inTransaction bool) *savedtables.Copy {
	switch {
	case p == nil:
		return nil
	case inTransaction:
		return c.state.OwnTables().Missing(p.Needed)
	}
	return c.state.OwnTables().Missing(p.Needed.With(p.Early))
}

// dependsOnTransaction reports whether the request needs tables that a rollback of the open transaction would remove.
func (p *tablePlan) dependsOnTransaction(c *Client) bool {
	return p != nil && c.machine.Open() && (p.missing(c, true).Len() > 0 || p.needsFallback(c))
}

// awaitLookup waits briefly for unread names, if they may be the only reason for a restore.
func (p *tablePlan) awaitLookup(r *request) error {
	if p == nil || r.client.state.SavedTables() == nil {
		return nil
	}
	return r.awaitLookup(p.lookup, time.Now().Add(tableLookupWait))
}

// confirmCalls asks the server whether the request's procedures or triggers have changed since they were read, as in a
// deployment that has bypassed the node. If so, they may use any table.
func (p *tablePlan) confirmCalls(w preparation) error {
	mayLackTables := w.c.state.SavedTables() != nil || w.c.machine.Open() && w.c.state.OwnTables().CanCheckFallbacks()
	if p.Unknown || p.confirm == "" || !mayLackTables {
		return nil
	}
	if w.r.needs.Any(clientstate.NeedsEarlierValues) {
		if err := saveAllValues(w.c, w.tableProber()); err != nil {
			return err
		}
	}
	confirmed, err := query.Prober{Server: confirmRunner{w}, Format: w.c.login.Format}.Confirms(p.confirm)
	if errors.Is(err, query.ErrCancelled) || !query.Answered(err) {
		return err
	}
	if !confirmed {
		w.r.callsUnconfirmed = true
		w.r.decideNeeds()
	}
	return nil
}

// conclude brings the tables into use that the request may have changed. A client that needs a restore again within a
// second keeps them too, or else each of its reads could need one.
func (p *tablePlan) conclude(r *request, now time.Time) {
	if c := r.client; p != nil && c.state.Tables() != nil {
		c.state.OwnTables().Used(&p.TableUse, c.session().Tables.Restored && c.state.Tables().History.JustUsed(c.conn.Age()), now)
	}
}
