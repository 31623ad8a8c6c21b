package txpool

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/actors/session/internal/driver"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/actors/session/txpool/spidrules"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// This file gives a client that fetches @@SPID an alias (package spidalias), and refuses the requests in which the
// alias would be taken for a server session's ID (package spidrules). A fetch without an alias pins.

// clientAlias is the alias of a client. Any goroutine may read its number.
type clientAlias struct {
	spidalias.Alias
	history spidrules.History
	// returned is false until the request that has taken the number is sent. Stored code that is read meanwhile can
	// change the decision.
	returned bool
}

// SPIDAlias returns the number that the client sees as its @@SPID, or 0 if it has none. Any goroutine may call it.
func (c *Client) SPIDAlias() uint16 {
	if a := c.alias.Load(); a != nil {
		return a.Number()
	}
	return 0
}

// guardsFetchedSPID reports whether a fetch of @@SPID needs an alias or a pin. A client with session pooling keeps its
// backend anyway.
func (c *Client) guardsFetchedSPID() bool { return !c.state.KeepsSession() }

// planSPID decides after each analysis whether an alias answers the request's fetch of @@SPID.
func (r *request) planSPID() {
	c, a := r.client, &r.analysis
	if r.msg.reset || !c.resets.usedTables {
		c.resets.usedTables = a.streamed || a.verdict.UsesTables()
	}
	if r.msg.reset && !a.aliased {
		c.resetAlias()
	}
	fetches := !a.streamed && a.verdict.FetchesSPID()
	a.aliased = fetches && r.getsAlias() && (c.alias.Load() != nil || c.takeAlias())
	if a.aliased {
		a.verdict.DropFetchPin()
	} else if alias := c.alias.Load(); alias != nil && !alias.returned {
		c.alias.Store(nil)
		alias.Release()
	}
	if a.aliased && c.shadow() != nil { // an observed request has run already
		r.noteFetch(c.alias.Load())
	}
}

func (r *request) getsAlias() bool {
	c, text := r.client, r.replaceableText()
	if !statement.ReadSPIDFetch(text).Substitutable() {
		return false
	}
	var history spidrules.History
	f := spidrules.Fetch{
		By:     r.fetcher(),
		Raised: !c.guardsFetchedSPID() || c.settings.Judge.PinsFetchedSPID || c.state.Raised().Has(statement.SPID), Silenced: c.state.Silenced().Has(statement.SPID),
		Late: c.resets.usedTables, Pinned: !r.msg.reset && c.state.PinnedBeyondTransaction(),
		HasServerID: r.usesServerSPID(&r.analysis.verdict), CodeUsesServerID: c.code.UsesSPID(),
	}
	if a := c.alias.Load(); a != nil {
		history, f.HasAlias = a.history, a.returned
	}
	return history.GetsAlias(f)
}

// fetcher returns the author of a request that fetches @@SPID.
func (r *request) fetcher() spidrules.Fetcher {
	c, text := r.client, r.replaceableText()
	switch {
	case c.login.Tool:
		return spidrules.Tool
	case statement.IsSQLRDDFetch(text), c.conn.Quirks().Library == driver.MaybeTinyTDS && !c.resets.usedTables && statement.IsRailsFetch(text):
		return spidrules.Library
	}
	return spidrules.Program
}

// awaitSPIDUsers waits briefly for the search of the database's code, if its result decides the answer to a fetch.
func (r checkout) awaitSPIDUsers() error {
	c := r.client
	if !r.analysis.aliased || !r.mayAwaitCode() || c.state.Silenced().Has(statement.SPID) {
		return nil
	}
	if c.alias.Load().history.FetchedByProgram || r.fetcher() != spidrules.Program {
		return nil
	}
	return r.awaitLookup(c.code.Request(&r.analysis.verdict, true), c.conn.Now().Add(storedcode.MaxWait))
}

// noteFetch records that the request returns the alias.
func (r *request) noteFetch(a *clientAlias) {
	a.returned = true
	a.history.Fetched(r.fetcher())
}

// usesServerSPID reports whether the session depends on its backend's ID, once a request with verdict v has run.
func (r *request) usesServerSPID(v *statement.Verdict) bool {
	state := &r.client.state
	return !state.Silenced().Has(statement.SPID) && (v.UsesServerSPID() || !r.msg.reset && state.PinnedBy(statement.SPID))
}

func (c *Client) takeAlias() bool {
	alias, ok := c.settings.Aliases.Take()
	if ok = ok || c.shadow() != nil; ok { // an observed client needs no number
		c.alias.Store(&clientAlias{Alias: alias})
	}
	return ok
}

// resetAlias handles a reset by the client, which keeps its number as it would on a direct connection.
func (c *Client) resetAlias() {
	switch a := c.alias.Load(); {
	case a == nil:
	case a.Lost() && c.shadow() == nil:
		c.alias.Store(nil)
	default:
		a.history.Reset()
	}
}

// withAlias returns the text with the client's alias in place of each fetched @@SPID.
func (r *request) withAlias(text []byte) []byte {
	return statement.ReadSPIDFetch(text).Substitute(r.client.SPIDAlias())
}

// checkAlias refuses a request that would confuse an alias with a session ID. It runs when the request's stored
// code has been read. A long request is checked again before its last packet.
func (w preparation) checkAlias() error {
	r := w.r
	w.c.settings.Aliases.NoteSessionID(w.c.lease.Conn.SPID)
	a := w.c.alias.Load()
	if r.analysis.aliased && r.analysis.want.Executes() {
		r.noteFetch(a)
	}
	if a == nil && !r.analysis.verdict.TakesSessionID() {
		return w.checkHiddenDefaults()
	}
	v := r.verdictSoFar()
	if a != nil && (!r.msg.complete || a.history.Searches(r.aliasUse(a, v))) {
		r.attempt.aliasSearch = r.searchAlias(a.Number())
	}
	if why := r.aliasError(v); why != nil {
		return refusedError{why}
	}
	return w.checkHiddenDefaults()
}

// searchAlias searches the buffered part of the request, and the prepared statements that it runs.
func (r *request) searchAlias(number uint16) spidalias.Search {
	s := spidalias.Search{Number: number, Typed: r.msg.typ != tds.PacketSQLBatch}
	for i := 0; r.analysis.needsHandlePlan && i < r.rpc.Len(); i++ {
		s.Add(r.rpc.At(i).Runs(), true)
	}
	if r.msg.typ != tds.PacketTransMgr {
		s.Add(r.msg.body(), r.msg.complete)
	}
	return s
}

// searchRestForAlias searches a part of a long request that was not buffered.
func (r *request) searchRestForAlias(payload []byte, last bool) {
	if s := &r.attempt.aliasSearch; s.Number != 0 {
		s.Add(payload, last)
	}
}

// aliasUse describes a request with verdict v for package spidrules.
func (r *request) aliasUse(a *clientAlias, v *statement.Verdict) spidrules.Request {
	checksViews := !r.client.state.Silenced().Has(statement.SessionList)
	return spidrules.Request{
		Lost: a.Lost(), Fetches: r.analysis.aliased, HasAlias: r.attempt.aliasSearch.Found,
		UsesServerID:   v.UsesServerSPID() && r.usesServerSPID(v),
		CodeFetches:    v.CodeFetchesSPID() && r.usesServerSPID(v),
		HasServerID:    r.usesServerSPID(v),
		MayStore:       !r.analysis.hasVerdict || !v.Harmless() || v.Effects&(statement.Writes|statement.Unseen) != 0,
		TakesSessionID: checksViews && v.TakesSessionID(),
		FindsSessions:  checksViews && r.findsStoredSessions(v),
	}
}

// aliasError returns the error for a request with verdict v, or nil if it may run.
func (r *request) aliasError(v *statement.Verdict) *refusal.Error {
	c := r.client
	if !r.analysis.want.Executes() {
		return nil
	}
	if r.looksUpOthersAlias(v) {
		return c.conn.Error(refusal.SPIDAlias, nil, string(spidrules.NotASession))
	}
	a := c.alias.Load()
	if a == nil {
		return nil
	}
	stored := a.history.SentBack
	if why := a.history.Admit(r.aliasUse(a, v)); why != "" {
		return c.conn.Error(refusal.SPIDAlias, nil, fmt.Sprintf("this client's alias is %d, and %s", a.Number(), why))
	}
	if a.history.SentBack && !stored {
		c.settings.Aliases.NoteStored(c.application())
	}
	return nil
}

func (c *Client) application() spidalias.Application {
	return spidalias.ApplicationOf(c.login.Key.User, c.conn.Client().App)
}

// looksUpOthersAlias reports whether a request with verdict v may give the server another client's alias as a session ID.
func (r *request) looksUpOthersAlias(v *statement.Verdict) bool {
	c := r.client
	if !v.TakesSessionID() || c.login.Tool || c.state.Silenced().Has(statement.SessionList) {
		return false
	}
	// In a write, only a trigger may read the system views.
	if ids := statement.ReadSessionIDs(r.replaceableText()); ids.Highest >= c.settings.Aliases.Lowest() && (ids.System || v.Effects&statement.Writes == 0) {
		return true
	}
	getsNoAlias := c.settings.Judge.PinsFetchedSPID || c.state.Raised().Has(statement.SPID)
	return !getsNoAlias && r.findsStoredSessions(v) && !v.UsesServerSPID() && c.settings.Aliases.Stores(c.application())
}

// findsStoredSessions reports whether a request with verdict v looks sessions up by IDs that its text does not show.
func (r *request) findsStoredSessions(v *statement.Verdict) bool {
	return v.OtherSessions()&statement.FindsSessions != 0 && !statement.ReadSessionIDs(r.replaceableText()).OnlyLiterals()
}

// awaitsCodeForAlias reports whether unread code must not run, because a use of @@SPID in it would be refused.
func (r *request) awaitsCodeForAlias() bool {
	a := r.client.alias.Load()
	if a == nil || !a.history.Checked() || r.client.state.Silenced().Has(statement.SPID) {
		return false
	}
	return a.history.SentBack || r.searchAlias(a.Number()).Found
}

// mentionsAlias reports whether a MARS request may have the client's alias. Only the main Client can check it then.
// Any goroutine may call it.
func (c *Client) mentionsAlias(r *request) bool {
	number := c.SPIDAlias()
	return number != 0 && (r.analysis.verdict.TakesSessionID() || r.searchAlias(number).Found)
}

// moveAlias takes the client's alias to another bucket. With nil, it frees the number.
func (c *Client) moveAlias(to *spidalias.Bucket) {
	if a := c.alias.Load(); a != nil {
		a.MoveTo(to)
	}
}

// exportAlias returns the alias for another process of the node, or nil.
func (c *Client) exportAlias() *passed.SPIDAlias {
	a := c.alias.Load()
	if a == nil || !a.returned {
		return nil
	}
	a.Pass()
	return &passed.SPIDAlias{
		Number: a.Number(), Lost: a.Lost(), Low: a.Number() < spidalias.FirstHigh && !a.Lost(),
		SentBack: a.history.SentBack, FetchedByProgram: a.history.FetchedByProgram,
	}
}

// importAlias is the reverse of exportAlias. Whether the client has used a table is not passed, so any request counts as such a use,
// and as an insert.
func (c *Client) importAlias(p *passed.Client) error {
	c.resets.usedTables = p.Connection.Requests > 0
	if c.resets.usedTables {
		c.resets.needRare().inserts = hiddenInserts{shared: statement.AnyTables}
	}
	from := p.SPIDAlias
	if from == nil {
		return nil
	}
	alias, ok := spidalias.LostAlias(from.Number), true
	if !from.Lost {
		alias, ok = c.settings.Aliases.Adopt(from.Number)
	}
	if !ok {
		return errors.New("the new process has been replaced")
	}
	c.alias.Store(&clientAlias{Alias: alias, history: spidrules.History{SentBack: from.SentBack, FetchedByProgram: from.FetchedByProgram}, returned: true})
	return nil
}
