package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// This file connects package storedcode to requests. Code is "unread" if the node does not have its
// definition yet. A request waits for definitions before it acquires a backend. If the lookup is slow,
// the request may run without them. Its client then keeps the backend until they are read (the
// unread-code pin; see idle.go).

// analyzer returns the analyzer for a request that runs with settings s.
func (c *Client) analyzer(s *statement.Settings) statement.Judge {
	j, library := c.settings.Judge, c.settings.StoredCode
	j.PinsFetchedSPID = j.PinsFetchedSPID || c.state.Raised().Has(statement.SPID)
	j.GuardsFetchedSPID = c.guardsFetchedSPID()
	if c.state.Raised().Has(statement.UnseenCode) {
		j.Unseen = statement.PinUnseen
	}
	j.Lasting = c.login.Traits.Lasting
	j.LastingInside = c.login.Traits.LastingInside
	j.Version = c.conn.Version()
	j.FollowsTables = c.state.Tables() != nil
	// Even while inspection is off, the console must know whether it would help.
	j.FullFootprint = c.settings.Inspector != nil && (c.machine.Open() || c.machine.Deferred() || s.MayBe(statement.ImplicitTransactions, false))
	if library == nil || j.Unseen == statement.PinUnseen {
		return j
	}
	at := storedcode.Place{User: c.login.Key.User, Home: c.login.Key.Database, Database: s.Database()}
	if at.Database == "" {
		at.Database = c.login.Base.Database()
	}
	if at.Database == "" || s.Unknown().Has(statement.Database) {
		j.Unseen = statement.PinUnseen // the current database is unknown
		return j
	}
	j.Code = c.openCodeView(library, at)
	j.Impersonating = c.state.Impersonating()
	return j
}

// openCodeView returns the client's view of the stored code for the given user and database.
func (c *Client) openCodeView(library *storedcode.Library, at storedcode.Place) statement.Code {
	c.code.SilenceSPID(c.state.Silenced().Has(statement.SPID))
	if c.shadow() != nil {
		return c.shadow().code.begin(library, at.Database)
	}
	c.code.Begin(library, at, catalogLogin{c.login})
	return &c.code
}

// lastKnownAnalyzer returns an analyzer that uses cached definitions even if they may be outdated.
func (r *request) lastKnownAnalyzer() statement.Judge {
	j := r.client.analyzer(&r.analysis.want)
	if code, ok := j.Code.(*storedcode.Client); ok {
		j.Code = storedcode.LastKnown{Client: code}
	}
	return j
}

func (r *request) mayRunCode() bool {
	return r.client.settings.StoredCode != nil && !r.msg.ignored && r.msg.typ != tds.PacketBulkLoad
}

// mayTieToBackend reports whether the client may have to keep its backend after this request, for
// example for a transaction or a pin. Later statements must then run on the same backend, and
// verdict v says nothing about them.
func (r *request) mayTieToBackend(v *statement.Verdict) bool {
	return r.needs.Any(clientstate.NeedsTransaction) || !r.msg.complete || v.Pins() || r.analysis.needsTables
}

// lookUp starts to read the stored code that the request needs. It returns nil if no lookup is in
// progress.
func (r *request) lookUp() *storedcode.Lookup {
	if !r.mayRunCode() {
		return nil
	}
	v := r.verdictSoFar()
	return r.client.code.Request(v, r.mayTieToBackend(v))
}

// analysisGaps returns what the verdict may have missed about the request's stored code, for
// example because a procedure has not been read yet.
func (r *request) analysisGaps() (d storedcode.Doubt) {
	v := r.verdictSoFar()
	if r.mayRunCode() {
		d = r.client.code.Doubt(v, r.mayTieToBackend(v))
	}
	d.Presumed |= r.client.state.Presumed(v) | r.client.logonValues()
	return d
}

// analysisGapsInRest is analysisGaps for a long request, just before its last packet is sent. v is
// the verdict for the whole request.
//
// It is too late to change backends. So if unread code might use a login value that is wrong on
// this backend, such as HOST_NAME(), or might roll back the restore of #tables, the method first waits up to
// storedcode.MaxWait for the definitions.
func (r *request) analysisGapsInRest(v *statement.Verdict) storedcode.Doubt {
	c := r.client
	if !r.mayRunCode() {
		return storedcode.Doubt{}
	}
	if d := c.code.Doubt(v, true); d.Unread && (c.state.AwaitsLookup(d) || len(r.rollback.exposed) > 0) {
		if lookup := c.code.Request(v, true); lookup != nil {
			_ = r.wait(lookupDelay(lookup, time.Now().Add(storedcode.MaxWait))) // the result shows what is still unread
		}
	}
	return c.code.Doubt(v, true)
}

// maxLookups is how many lookups a request waits for. The first definitions may reveal more references.
const maxLookups = 2

// awaitOwnCode waits until the request's stored code has been read, or until the deadline.
func (r *request) awaitOwnCode(deadline time.Time) error {
	for range maxLookups {
		lookup := r.lookUp()
		if err := r.awaitLookup(lookup, deadline); lookup == nil || err != nil {
			return err
		}
	}
	return nil
}

// awaitLookup waits for a lookup, which may be nil, and updates the analysis. The request is not in the bucket's queue
// meanwhile, because getting a connection would not end the wait.
func (r *request) awaitLookup(lookup *storedcode.Lookup, deadline time.Time) error {
	if lookup == nil {
		return nil
	}
	err := unlessExpired(r.wait(lookupDelay(lookup, deadline)))
	if err == nil {
		r.noteLookup()
	}
	return err
}

func lookupDelay(lookup *storedcode.Lookup, deadline time.Time) delay {
	return delay{reason: wait.Lookup, until: deadline, block: func(until time.Time, stop <-chan struct{}) error {
		lookup.Wait(until, stop)
		return nil
	}}
}

// noteLookup updates the analysis after a wait for stored code.
func (r *request) noteLookup() {
	r.waits.lookups++
	r.analyze()
	if r.client.lease != nil {
		r.attempt.analysisGaps = r.analysisGaps()
	}
}

// lookupRetryInterval is how often a waiting request asks for its code again, because lookups pause after a failure.
const lookupRetryInterval = 250 * time.Millisecond

// mayAwaitCode reports whether the request may wait for stored code without a backend. It may not if
// it reads @@ERROR or @@ROWCOUNT, because a lookup could reset the backend that has those values.
func (r *request) mayAwaitCode() bool {
	return !r.client.conn.Lane().IsBranch() && r.mayRunCode() && r.effects()&(statement.NeedsError|statement.NeedsRowCount) == 0
}

// awaitCode waits briefly, without a backend, for the request's stored code to be read. It records what is still unknown.
func (r checkout) awaitCode() error {
	c := r.client
	if !r.mayAwaitCode() {
		return nil
	}
	err := r.awaitOwnCode(c.conn.Now().Add(storedcode.MaxWait))
	if err == nil {
		err = r.analysis.tables.awaitLookup(r.request)
	}
	if err == nil {
		r.attempt.assumed = clientstate.Assumed(r.analysisGaps()) | r.verdictSoFar().SessionColumns()
		r.attempt.risk = r.codeRisk()
	}
	return err
}

// lookupWaitWithBackend is how long a request that holds a backend waits for a lookup before it moves to
// another backend. The wait is short, because the lookup may need that connection.
const lookupWaitWithBackend = 250 * time.Millisecond

// updateAnalysis repeats the analysis if stored code is still unread, or has changed since the
// request arrived. If unread code might use a login value that is wrong on this backend, it may
// also wait briefly for the definitions.
func (w preparation) updateAnalysis() error {
	c, r := w.c, w.r
	c.noteLogonChecked()
	changed := r.codeMayHaveChanged()
	if changed {
		c.state.CodeRead(c.conn.Now())
	}
	r.analyze()
	if changed {
		r.lookUp() // start now, so that the code is likely to be known when the response ends
	}
	r.attempt.analysisGaps = r.analysisGaps()
	if r.waits.assumed != 0 || !c.machine.Free() || !c.state.AwaitsLookup(r.attempt.analysisGaps) {
		return nil
	}
	return r.awaitOwnCode(time.Now().Add(lookupWaitWithBackend))
}

// readBeforeRunning waits for the request's stored code to be read, if that code must not run unread.
func (w preparation) readBeforeRunning() error {
	if !w.mustKnowCode() {
		return nil
	}
	return w.lendBackendWhile(func(wake func()) (bool, error) {
		return w.mustKnowCode() && w.c.code.Precede(w.r.verdictSoFar().Unread(), wake), nil
	})
}

// mustKnowCode reports whether the request has unread code that must not run. That is so if a transaction or pin ties the
// client to its backend, and the code might use a login value that is wrong there, such as HOST_NAME(). It is also so if
// the code must only read, must not use @@SPID, or decides which #tables are restored inside a transaction.
func (w preparation) mustKnowCode() bool {
	c, r := w.c, w.r
	if !r.attempt.analysisGaps.Unread || !r.analysis.want.Executes() {
		return false
	}
	mayBeWrong := !c.machine.Free() && c.state.AwaitsLookup(r.attempt.analysisGaps)
	return mayBeWrong || r.analysis.tables.dependsOnTransaction(c) || r.codeInDoubt || r.awaitsCodeForAlias()
}

// lendBackendWhile waits for lookups without which the request cannot run. pending reports whether one is in progress,
// and arranges a call of wake at its end.
//
// Requests that wait here could hold every connection of the pool. So each of them also runs
// catalog queries that can get no other connection.
func (w preparation) lendBackendWhile(pending func(wake func()) (bool, error)) error {
	c, r, woken, begun := w.c, w.r, newSignal(), time.Now()
	defer r.noteLookup()
	defer c.code.Unfollow()
	over := func(paused bool) (bool, error) {
		if paused {
			r.noteLookup()
		}
		if waits, err := pending(woken.notify); !waits {
			return true, err
		}
		c.code.Show(&c.lease.Code)
		if err := c.runLookup(r, c.machine.Open()); stopsSetup(err) {
			return true, err
		}
		return false, nil
	}
	until := begun.Add(max(c.settings.QueueTimeout, storedcode.MaxWait))
	err := r.wait(delay{reason: wait.Lookup, until: until, extends: true, poll: lookupRetryInterval, wake: woken, over: over})
	if !errors.Is(err, errExpired) {
		return err
	}
	e := c.conn.Error(wait.Lookup.Describe().Error, nil, "")
	e.Waited = time.Since(begun)
	return refusedError{e}
}
