package txpool

import (
	"cmp"
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/refusal"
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

// analyzeAgain repeats the analysis with the definitions of stored code that are known now. Set
// afterLookup if the request has just waited for those definitions. They then count as current,
// even if a code change was announced during the wait.
func (r *request) analyzeAgain(afterLookup bool) {
	c := r.client
	event := c.code.Event()
	j := c.analyzer(&r.analysis.want)
	if afterLookup {
		c.code.Rewind(event)
	}
	if r.analysis.streamed || r.analysis.hasVerdict {
		r.analyzeBuffered(j)
	}
	r.decideNeeds()
}

func (r *request) mayRunCode() bool {
	return r.client.settings.StoredCode != nil && !r.msg.ignored && r.msg.typ != tds.PacketBulkLoad
}

// mayTieToBackend reports whether the client may have to keep its backend after this request, for
// example for a transaction or a pin. Later statements must then run on the same backend, and
// verdict v says nothing about them.
func (r *request) mayTieToBackend(v *statement.Verdict) bool {
	return r.needs.Any(clientstate.NeedsTransaction) || !r.msg.complete || v.Pins() || r.run.needsTables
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
// this backend, such as HOST_NAME(), the method first waits up to storedcode.MaxWait for the
// definitions.
func (r *request) analysisGapsInRest(v *statement.Verdict) storedcode.Doubt {
	c := r.client
	if !r.mayRunCode() {
		return storedcode.Doubt{}
	}
	if d := c.code.Doubt(v, true); d.Unread && c.state.AwaitsLookup(d) {
		if lookup := c.code.Request(v, true); lookup != nil {
			lookup.Wait(time.Now().Add(storedcode.MaxWait), nil)
		}
	}
	return c.code.Doubt(v, true)
}

// maxLookups is how many lookups a request waits for. The first definitions may reveal more references.
const maxLookups = 2

// awaitLookup waits until the request's stored code has been read, or until the deadline.
func (r *request) awaitLookup(deadline time.Time) error {
	for range maxLookups {
		lookup := r.lookUp()
		if lookup == nil {
			break
		}
		if err := r.awaitCodeWith(func(stop <-chan struct{}) { lookup.Wait(deadline, stop) }); err != nil {
			return err
		}
		r.analyzeAgain(true)
	}
	return nil
}

// lookupRetryInterval is how often a waiting request asks for its code again, because lookups pause after a failure.
const lookupRetryInterval = 250 * time.Millisecond

// awaitCodeWith calls block, which waits for a lookup. As in request.await, an attention or a disconnect
// interrupts the wait. If the request has no backend, the queue metrics and the console show the wait. The
// request is not in the bucket's queue, because getting a connection would not end the wait.
func (r *request) awaitCodeWith(block func(stop <-chan struct{})) error {
	r.run.lookedUp = true
	r.trace.wait = cmp.Or(r.trace.wait, wait.Lookup.Text())
	if r.client.lease != nil {
		return r.await(block)
	}
	return r.await(func(stop <-chan struct{}) {
		conn := r.client.conn
		metrics, begun := conn.Bucket().Metrics, conn.Now()
		conn.Usage.BeginWaitFor(wait.Lookup)
		metrics.AwaitingCode.Add(1)
		block(stop)
		metrics.AwaitingCode.Add(-1)
		conn.Usage.EndWaitFor()
		if metrics.CodeWait != nil {
			metrics.CodeWait.Update(conn.Now().Sub(begun).Seconds())
		}
	})
}

// mayAwaitCode reports whether the request may wait for stored code without a backend. It may not if
// it reads @@ERROR or @@ROWCOUNT, because a lookup could reset the backend that has those values.
func (r *request) mayAwaitCode() bool {
	return !r.client.conn.Lane().IsBranch() && r.mayRunCode() && r.effects()&(statement.NeedsError|statement.NeedsRowCount) == 0
}

// awaitCode waits briefly, without a backend, for the request's stored code to be read. It returns
// the remaining risk of running unread code.
func (r *request) awaitCode() (coderisk.Use, error) {
	c := r.client
	if !r.mayAwaitCode() {
		return coderisk.Use{}, nil
	}
	if err := r.awaitLookup(c.conn.Now().Add(storedcode.MaxWait)); err != nil {
		return coderisk.Use{}, err
	}
	if err := r.awaitTableLookup(); err != nil {
		return coderisk.Use{}, err
	}
	r.run.assumed |= clientstate.Assumed(r.analysisGaps()) | r.verdictSoFar().SessionColumns()
	return r.codeRisk(), nil
}

// codeTimeout returns the error for a request that has waited too long for code to be read, or nil.
func (r *request) codeTimeout(since time.Time) *refusal.Error {
	if time.Since(since) < max(r.client.settings.QueueTimeout, storedcode.MaxWait) {
		return nil
	}
	e := r.client.conn.Error(wait.Lookup.Describe().Error, nil, "")
	e.Waited = time.Since(since)
	return e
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
	if c.settings.StoredCode != nil && (c.code.Stale() || len(r.verdictSoFar().Unread()) > 0) {
		c.state.CodeRead(c.conn.Now())
		r.analyzeAgain(r.run.lookedUp && time.Since(r.msg.start) < storedcode.MaxWait)
		r.lookUp() // start now, so that the code is likely to be known when the response ends
	}
	r.run.analysisGaps = r.analysisGaps()
	if r.run.assumed != 0 || !c.machine.Free() || !c.state.AwaitsLookup(r.run.analysisGaps) {
		return nil
	}
	if r.awaitLookup(time.Now().Add(lookupWaitWithBackend)) != nil {
		return query.ErrCancelled
	}
	r.run.analysisGaps = r.analysisGaps()
	return nil
}

// readBeforeRunning waits for the request's stored code to be read. It applies when a transaction
// or pin ties the client to its backend, and the code might use a login value that is wrong there,
// such as HOST_NAME(). It also applies in an incomplete transaction, in which the code must only read.
//
// Requests that wait here could hold every connection of the pool. So each of them also runs
// catalog queries that can get no other connection.
func (w preparation) readBeforeRunning() error {
	c, r := w.c, w.r
	begun := time.Now()
	awaits := func() bool {
		mayBeWrong := !c.machine.Free() && c.state.AwaitsLookup(r.run.analysisGaps)
		return (mayBeWrong || r.run.analysisGaps.Unread && (r.mustOnlyRead() || r.awaitsCodeForAlias())) && r.analysis.want.Executes()
	}
	if !awaits() {
		return nil
	}
	defer c.code.Unfollow()
	woken := newSignal()
	var uncount func()
	for late := true; late && awaits(); r.run.analysisGaps = r.analysisGaps() {
		switch e := r.codeTimeout(begun); {
		case e == nil:
		case !r.mayKeepWaiting():
			return refusedError{e}
		case uncount == nil:
			uncount = c.conn.CountExtendedWait()
			defer uncount()
		}
		if late = c.code.Precede(r.verdictSoFar().Unread(), woken.notify); late {
			c.code.Show(&c.lease.Code)
			if err := c.runLookup(r, c.machine.Open()); errors.Is(err, query.ErrCancelled) || !query.Answered(err) {
				return err
			}
			if r.awaitCodeWith(func(stop <-chan struct{}) { woken.await(lookupRetryInterval, stop) }) != nil {
				return query.ErrCancelled
			}
		}
		r.analyzeAgain(true)
	}
	return nil
}
