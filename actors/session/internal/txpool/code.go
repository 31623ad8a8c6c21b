package txpool

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/storedcode"
	"sluice.internal/sluice.git/tds"
)

// This file connects package storedcode to requests. A request may wait for a lookup only before it
// acquires a backend. Code is "unread" if the node does not have its definition yet. Running unread
// code pins the client until the definition is read. If the backend must be released earlier, the code
// is "owed", and the client's next request waits for the definition.

// analyzer returns the analyzer for a request that runs with settings s.
func (c *Client) analyzer(s *statement.Settings) statement.Judge {
	j, library := c.settings.Judge, c.settings.library()
	j.Lasting, j.LastingInside, j.Version = c.login.Traits.Lasting, c.login.Traits.LastingInside, c.conn.Version()
	if library == nil || j.Unseen == statement.PinUnseen {
		return j
	}
	at := storedcode.Place{User: c.login.key.User, Home: c.login.key.Database, Database: s.Database()}
	if at.Database == "" {
		at.Database = c.login.Base.Database()
	}
	if at.Database == "" || s.Unknown().Has(statement.Database) {
		j.Unseen = statement.PinUnseen // the current database is unknown
		return j
	}
	c.code.Begin(library, at, c.login)
	j.Code, j.Impersonating = &c.code, c.state.Impersonating()
	return j
}

// analyzeAgain analyzes the request with what is known of stored code now. A request that has
// waited for a lookup need not see the changes that were announced meanwhile.
func (c *Client) analyzeAgain(r *request, afterLookup bool) {
	event := c.code.Event()
	j := c.analyzer(&r.analysis.want)
	if afterLookup {
		c.code.Rewind(event)
	}
	switch {
	case r.analysis.scans:
		r.analyzeBeginning(j)
	case r.analysis.known:
		r.analyzeWhole(j)
	}
	c.decideNeeds(r)
}

// transacts reports whether a request with effects e runs in a transaction, or may begin one.
func (c *Client) transacts(r *request, e statement.Effects) bool {
	return r.msg.typ == tds.PacketTransMgr || c.machine.Deferred() || c.machine.Open() || e&(statement.Begins|statement.Implicit) != 0
}

// lookUp starts to read the code that the request needs. It returns nil if nothing is in progress.
func (c *Client) lookUp(r *request) *storedcode.Lookup {
	if c.settings.library() == nil || r.msg.ignored || r.msg.typ == tds.PacketBulkLoad {
		return nil
	}
	v := r.known()
	return c.code.Request(v, c.transacts(r, v.Effects) || !r.msg.complete)
}

// awaitCode waits, without a backend, for the definitions of owed code and of the code that the
// request runs.
func (w checkout) awaitCode() (waited bool, err error) {
	c, r := w.c, w.r
	if c.conn.Lane().IsBranch() {
		return false, nil
	}
	if c.code.Unread.Owed() || c.code.Unread.Lost() != "" {
		if waited, err = true, w.awaitOwedCode(); err != nil {
			return waited, err
		}
		c.analyzeAgain(r, false)
	}
	if r.effects()&(statement.NeedsError|statement.NeedsRowCount) != 0 {
		return waited, nil // the lookup could reset the backend that has these values
	}
	deadline := time.Now().Add(storedcode.MaxWait)
	for range 2 { // the first definitions may reveal more references
		lookup := c.lookUp(r)
		if lookup == nil {
			break
		}
		if waited, err = true, w.awaitWithoutBackend(func(stop <-chan struct{}) { lookup.Wait(deadline, stop) }); err != nil {
			return waited, err
		}
		c.analyzeAgain(r, true)
	}
	return waited, nil
}

// awaitOwedCode waits for the definitions of code that ran on a released backend. It returns an error
// on timeout, or if that code left session state which is now lost.
func (w checkout) awaitOwedCode() error {
	c, r := w.c, w.r
	unread, deadline := &c.code.Unread, r.msg.start.Add(max(c.settings.QueueTimeout, storedcode.MaxWait))
	for c.learnCode(); unread.Owed() && unread.Lost() == ""; c.learnCode() {
		if !time.Now().Before(deadline) {
			e := c.conn.Error(refusal.CodeUnread, nil, "")
			e.Waited = time.Since(r.msg.start)
			return e
		}
		if err := w.awaitWithoutBackend(func(stop <-chan struct{}) { unread.Await(time.Until(deadline), stop) }); err != nil {
			return err
		}
	}
	if unread.Lost() != "" {
		return c.codeStateLost()
	}
	return nil
}

// codeStateLost returns the error for a client whose unread code has turned out to leave state.
func (c *Client) codeStateLost() *refusal.Error {
	return c.conn.Error(refusal.StateLost, nil, "the definition of "+c.code.Unread.Lost()+" could not be read in time, and it leaves session state")
}

// awaitWithoutBackend calls wait. An attention or a disconnect signals stop, as for a queued request.
func (w checkout) awaitWithoutBackend(wait func(stop <-chan struct{})) error {
	c, r := w.c, w.r
	a := &acquisition{request: new(bucket.Request), signal: make(chan struct{}, 1)}
	if !c.control.beginWait(a) {
		return bucket.ErrWithdrawn
	}
	c.watchClient(r, c.conn.Now())
	wait(a.signal)
	if refused := c.control.endWait(); refused != nil {
		return refused
	}
	if a.woken.Load() {
		return bucket.ErrWithdrawn
	}
	return nil
}

// updateAnalysis brings the analysis of a request up to date once it has a backend.
func (c *Client) updateAnalysis(r *request) {
	if c.settings.library() != nil && (c.code.Stale() || len(r.known().Unread()) > 0) {
		c.learnCode()
		c.analyzeAgain(r, r.run.lookedUp && time.Since(r.msg.start) < storedcode.MaxWait)
		c.lookUp(r) // so that the code is likely to be known when the response ends
	}
}

// learnCode applies the effects of unread code whose definitions have arrived.
func (c *Client) learnCode() {
	c.code.Resolve(c.settings.Silenced, func(ref statement.Reference, m *statement.Module) {
		c.usedLoginValues(m.LoginValues())
		c.state.Learn(ref, m, time.Now())
	})
}

// holdForCode decides whether the client keeps its backend only because of unread code. open means
// that a transaction is open.
func (c *Client) holdForCode(open bool) {
	unread := &c.code.Unread
	switch {
	case !unread.Pending():
	case c.settings.Silenced.Has(statement.UnseenCode):
		unread.Discard()
	case open || slices.ContainsFunc(c.state.Pins(), func(pin statement.Pin) bool { return !pin.AwaitsCode() && !c.settings.Silenced.Has(pin.Reason) }):
		unread.EndHold()
	case !unread.Hold():
		c.giveUpForCode()
	}
}

// giveUpForCode replaces the pins of unread code with what that code is assumed to leave. The
// backend's next cleaning undoes whatever else it has left.
func (c *Client) giveUpForCode() {
	c.session().RequireCleaning()
	c.code.Unread.GiveUp(func(ref statement.Reference, m *statement.Module) { c.state.Learn(ref, m, time.Now()) })
}

// watchCode starts reading the definitions of an idle client's unread code, and calls codeArrived
// afterwards.
func (c *Client) watchCode() {
	if !c.code.Unread.Pending() && !c.code.Unread.Owed() {
		return
	}
	c.code.Watch(c.conn.Go, func(giveWay bool) { c.owner.submit(func() { c.codeArrived(giveWay) }) })
}

// codeArrived updates an idle client's pins after watchCode. giveWay means that the client must stop
// holding its backend for code that is still unread.
func (c *Client) codeArrived(giveWay bool) {
	if c.machine.Stage() != txstate.Idle {
		return
	}
	c.code.Unread.Woken()
	held := c.code.Unread.Held()
	if c.learnCode(); giveWay && c.code.Unread.Held() {
		c.giveUpForCode()
	}
	switch {
	case c.lease == nil || !c.machine.Pinned():
	case c.machine.Open() || held && c.code.Unread.Held():
		c.conn.Pins.Set(c.state.Pins(), c.settings.Pins)
	default:
		c.settleIdle()
	}
	c.watchCode()
}

// settleIdle reads back an idle client's uncertain state, and releases its backend unless a pin
// remains.
func (c *Client) settleIdle() {
	s := c.session()
	if c.stateUnsettled() && !pinnedBy(&c.state, statement.BulkLoad) && (!c.values.IsReader() || c.values.SurvivesQuery()) {
		link := c.idleLink(idleQueryTimeout)
		defer link.close()
		if err := c.readBack(&link.prober); !query.Answered(err) {
			c.conn.BackendFailed(c.conn.Loss(c.lease, err), false)
			return
		}
		c.state.Settle(c.state.Settings.Relative(c.login.Base), time.Now())
	}
	const context = 1<<statement.ContextInfo | 1<<statement.SessionKeys // all that stored code can change
	had := s.Settings()
	s.SetSettings(c.state.Settings.Forget(had.Unknown() &^ context))
	pinned := c.mustKeep("", false, time.Now())
	c.conn.Pins.Set(c.state.Pins(), c.settings.Pins)
	if pinned {
		c.reclaiming.offer(c, c.conn.Born().Add(c.reclaiming.idleSince))
	} else if d := c.on(txstate.EvUnpinned); d.Release {
		c.releaseIdle(d.How)
	} else {
		c.hold.start(c)
	}
}
