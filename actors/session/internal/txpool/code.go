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
// takes a backend. Code that runs unread pins its client until it is read, or makes the client's
// next request wait if the backend had to be given up.

// analyzer returns the analyzer for a request that runs with settings s.
func (p *Pool) analyzer(s *statement.Settings) statement.Judge {
	j, library := p.settings.Judge, p.settings.library()
	j.Lasting, j.LastingInside, j.Version = p.login.traits.Lasting, p.login.traits.LastingInside, p.conn.Version()
	if library == nil || j.Unseen == statement.PinUnseen {
		return j
	}
	at := storedcode.Place{User: p.login.key.User, Home: p.login.key.Database, Database: s.Database()}
	if at.Database == "" {
		at.Database = p.login.base.Database()
	}
	if at.Database == "" || s.Unknown().Has(statement.Database) {
		j.Unseen = statement.PinUnseen // nobody knows whose code it is
		return j
	}
	p.code.Begin(library, at, p.login)
	j.Code, j.Impersonating = &p.code, p.state.Impersonating()
	return j
}

// analyzeAgain analyzes the request with what is known of stored code now. A request that has
// waited for a lookup need not see the changes that were announced meanwhile.
func (p *Pool) analyzeAgain(r *request, afterLookup bool) {
	event := p.code.Event()
	j := p.analyzer(&r.judged.want)
	if afterLookup {
		p.code.Rewind(event)
	}
	switch {
	case r.judged.scans:
		r.judgeBeginning(j)
	case r.judged.known:
		r.judgeWhole(j)
	}
}

// transacts reports whether a request with effects e runs in a transaction, or may begin one.
func (p *Pool) transacts(r *request, e statement.Effects) bool {
	return r.msg.typ == tds.PacketTransMgr || p.core.Deferred() || p.core.Open() || e&(statement.Begins|statement.Implicit) != 0
}

// lookUp starts to read the code that the request needs. It returns nil if nothing is in progress.
func (p *Pool) lookUp(r *request) *storedcode.Lookup {
	if p.settings.library() == nil || r.msg.ignored || r.msg.typ == tds.PacketBulkLoad {
		return nil
	}
	if r.msg.typ == tds.PacketTransMgr {
		p.analyzer(&r.judged.want) // which selects the database
	}
	v := r.known()
	return p.code.Request(v, p.transacts(r, v.Effects) || !r.msg.complete)
}

// awaitCode waits, without a backend, for code that the client owes and for the request's lookup.
func (p *Pool) awaitCode(r *request) (waited bool, err error) {
	if p.conn.Lane().IsBeside() {
		return false, nil
	}
	if p.code.Unread.Owed() || p.code.Unread.Lost() != "" {
		if waited, err = true, p.awaitOwedCode(r); err != nil {
			return waited, err
		}
		p.analyzeAgain(r, false)
	}
	if r.effects()&(statement.NeedsError|statement.NeedsRowCount) != 0 {
		return waited, nil // the lookup could reset the backend that has these values
	}
	deadline := time.Now().Add(storedcode.MaxWait)
	for range 2 { // the first definitions may reveal more references
		lookup := p.lookUp(r)
		if lookup == nil {
			break
		}
		if waited, err = true, p.awaitWithoutBackend(r, func(stop <-chan struct{}) { lookup.Wait(deadline, stop) }); err != nil {
			return waited, err
		}
		p.analyzeAgain(r, true)
	}
	return waited, nil
}

// awaitOwedCode returns nil once the code that ran on a released backend is known to have left nothing.
func (p *Pool) awaitOwedCode(r *request) error {
	unread, deadline := &p.code.Unread, r.msg.start.Add(max(p.settings.QueueTimeout, storedcode.MaxWait))
	for p.learnCode(); unread.Owed() && unread.Lost() == ""; p.learnCode() {
		if !time.Now().Before(deadline) {
			e := p.conn.Error(refusal.CodeUnread, nil, "")
			e.Waited = time.Since(r.msg.start)
			return e
		}
		if err := p.awaitWithoutBackend(r, func(stop <-chan struct{}) { unread.Await(time.Until(deadline), stop) }); err != nil {
			return err
		}
	}
	if unread.Lost() != "" {
		return p.codeStateLost()
	}
	return nil
}

// codeStateLost returns the error for a client whose unread code has turned out to leave state.
func (p *Pool) codeStateLost() *refusal.Error {
	return p.conn.Error(refusal.StateLost, nil, "the definition of "+p.code.Unread.Lost()+" could not be read in time, and it leaves session state")
}

// awaitWithoutBackend calls wait like a request in the queue, which an attention or the client's end
// stops.
func (p *Pool) awaitWithoutBackend(r *request, wait func(stop <-chan struct{})) error {
	a := &acquisition{request: new(bucket.Request), signal: make(chan struct{}, 1)}
	if !p.control.beginWait(a) {
		return bucket.ErrWithdrawn
	}
	p.watchClient(r, p.conn.Now())
	wait(a.signal)
	if refused := p.control.endWait(); refused != nil {
		return refused
	}
	if a.woken.Load() {
		return bucket.ErrWithdrawn
	}
	return nil
}

// updateAnalysis brings the analysis of a request up to date once it has a backend.
func (p *Pool) updateAnalysis(r *request) {
	if p.settings.library() != nil && (p.code.Stale() || len(r.known().Unread()) > 0) {
		p.learnCode()
		p.analyzeAgain(r, r.run.lookedUp && time.Since(r.msg.start) < storedcode.MaxWait)
		p.lookUp(r) // so that the code is likely to be known when the response ends
	}
}

// concludeCode records the stored code that a finished request has run or changed.
func (p *Pool) concludeCode(v *statement.Verdict, o statement.Outcome) {
	p.usedLoginValues(v.LoginValues())
	if pin := p.code.Ran(v, o.Errors); pin != "" {
		p.state.Pin(statement.UnseenCode, pin, v.Digest, o.Now)
	}
}

// concludeChanges announces the client's changes of code again if the response has ended their
// transaction, and applies the unread code that is known by now.
func (p *Pool) concludeChanges(r *request, open bool) {
	t := &r.response.found.Transaction
	open = open || t.Depth > 0 && !t.Changed // without an announcement
	if p.core.Open() && !open || t.Changed || t.Ended {
		p.code.TransactionEnded(open)
	} else {
		p.code.Concluded(open)
	}
	p.learnCode()
}

// learnCode applies the unread code that has been read meanwhile.
func (p *Pool) learnCode() {
	p.code.Resolve(p.settings.Silenced, func(ref statement.Reference, m *statement.Module) {
		p.usedLoginValues(m.LoginValues())
		p.state.Learn(ref, m, time.Now())
	})
}

// holdForCode decides whether a client keeps its backend for unread code, if it has no other reason.
func (p *Pool) holdForCode(open bool) {
	unread := &p.code.Unread
	switch {
	case !unread.Pending():
	case p.settings.Silenced.Has(statement.UnseenCode):
		unread.Discard()
	case open || slices.ContainsFunc(p.state.Pins(), func(pin statement.Pin) bool { return !pin.AwaitsCode() && !p.settings.Silenced.Has(pin.Reason) }):
		unread.EndHold()
	case !unread.Hold():
		p.giveUpForCode()
	}
}

// giveUpForCode drops the pins of unread code, whose effects the backend's next reset will undo.
func (p *Pool) giveUpForCode() {
	p.session().needsCleaning = true
	p.code.Unread.GiveUp(func(ref statement.Reference) { p.state.Learn(ref, statement.Nothing(), time.Now()) })
}

// watchCode has the unread code of an idle client read, and then settles the client.
func (p *Pool) watchCode() {
	if !p.code.Unread.Pending() && !p.code.Unread.Owed() {
		return
	}
	p.code.Watch(p.conn.Go, func(giveWay bool) { p.owner.submit(func() { p.codeArrived(giveWay) }) })
}

func (p *Pool) codeArrived(giveWay bool) {
	if p.core.Stage() != txstate.Idle {
		return
	}
	p.code.Unread.Woken()
	held := p.code.Unread.Held()
	if p.learnCode(); giveWay && p.code.Unread.Held() {
		p.giveUpForCode()
	}
	switch {
	case p.lease == nil || !p.core.Pinned():
	case p.core.Open() || held && p.code.Unread.Held():
		p.conn.Pins.Set(p.state.Pins(), p.settings.Pins)
	default:
		p.settleIdle()
	}
	p.watchCode()
}

// settleIdle reads back the state of an idle client that is uncertain, and releases the client's
// backend unless a pin is left.
func (p *Pool) settleIdle() {
	s := p.session()
	if p.stateUnsettled() && !pinnedBy(&p.state, statement.BulkLoad) && (!p.values.IsReader() || p.values.SurvivesQuery()) {
		if err := p.readBack(query.Prober{Server: idleRunner{p}, Format: p.login.format}); !query.Answered(err) {
			p.conn.BackendFailed(p.conn.Loss(p.lease, err), false)
			return
		}
		p.state.Settle(p.state.Settings.Relative(p.login.base), time.Now())
	}
	const context = 1<<statement.ContextInfo | 1<<statement.SessionKeys // all that stored code can change
	s.settings = p.state.Settings.Forget(s.settings.Unknown() &^ context)
	pinned := p.mustKeep("", false, time.Now())
	p.conn.Pins.Set(p.state.Pins(), p.settings.Pins)
	if pinned {
		p.reclaiming.offer(p, p.conn.Born().Add(p.reclaiming.idleSince))
	} else if d := p.on(txstate.EvUnpinned); d.Release {
		p.releaseIdle(d.How)
	} else {
		p.hold.start(p)
	}
}
