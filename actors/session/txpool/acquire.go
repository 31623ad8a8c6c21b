package txpool

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/waittimer"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/wait"
)

// checkout is the step that gets a backend for a request.
type checkout struct{ *request }

// acquire first waits for any pause to end, and for the request's stored code to be read. Then it tries to take back the
// client's previous backend. If that one is no longer available, it asks the bucket and waits.
func (r checkout) acquire() txstate.Decision {
	c := r.client
	c.admissionUnused = false
	r.err = runSteps(r, checkout.awaitNextSetup, checkout.finishAdmission, checkout.passGate, checkout.awaitTicket, checkout.awaitSPIDUsers, checkout.awaitCode)
	if r.err != nil {
		return r.handleFailedWait()
	}
	risk := r.attempt.risk
	r.waits.risk.grantedLevel = risk.Level
	now := r.msg.start
	if r.msg.packets != 1 || r.waits.reason != "" { // the start time may be stale, for example after a slow send
		now = c.conn.Now()
	}
	g := bucket.Grant{Lease: c.conn.Lane().AtHand()}
	if g.Lease == nil {
		g.Lease = c.resume(now)
		if g.Lease != nil && !r.mayResume(g.Lease, risk, now) {
			c.giveBack(g.Lease, bucket.Known)
			g.Lease = nil
		}
	}
	if g.Lease == nil {
		c.conn.Usage.BeginWait(nil)
		for again := true; again; {
			req := &bucket.Request{Print: c.setupFingerprint(&r.analysis.want), SameConn: r.effects()&(statement.ReadsLast|statement.NeedsEarlier) != 0}
			req.Pins = r.willPin()
			req.Code = risk
			req.AtOnce = r.waits.lock.repeats == 0 && c.conn.Host().Admission.Full(c.memoryOwner())
			req.Since = r.msg.start
			req.Begins = c.machine.Deferred() || r.effects()&(statement.Begins|statement.Implicit) != 0
			if declared := &r.waits.risk; declared.lastBucket == c.conn.Bucket() && (declared.changedBackend || declared.requeued || r.waits.extension.Active()) {
				req.Replaces = declared.lastRequest
			}
			g = c.requestBackend(r.request, req, r.waits.assumed|r.attempt.assumed|c.state.SessionValues())
			again = g.Err != nil && c.stopSharingIfRefused(req, g.Err)
		}
		now = c.conn.Now()
		c.conn.Usage.EndWait(g, now)
		r.decideNeeds() // during the wait, other clients may have shown that login values must match
	}
	if errors.Is(g.Err, coderisk.ErrChanged) {
		r.waits.risk.requeued = true
		return txstate.Decision{Act: txstate.ActAcquire}
	}
	r.waits.assumed |= r.attempt.assumed
	r.watchClient(now)
	if g.Lease == nil {
		r.err = g.Err
		if errors.Is(r.err, bucket.ErrNotNow) {
			r.err = errMemoryFull
		}
		return r.handleFailedWait()
	}
	return r.attach(g.Lease)
}

// mayResume reports whether the request may use its client's previous lease without asking the bucket.
func (r checkout) mayResume(l *bucket.Lease, risk coderisk.Use, now time.Time) bool {
	unopposed := l.Claim(now) != bucket.Revoking && !risk.Asks
	return unopposed && l.TryKeep(risk) && (!r.willPin() || l.TryPin())
}

// requestBackend fills in the client's login in req, sends req to the bucket, and waits for the
// reply. The backend must match the login values that the request is known to need, such as the host
// name. The last argument adds values that it is only assumed to need.
//
// r is nil when a MARS branch asks for its backend, because a branch never waits in the queue.
func (c *Client) requestBackend(r *request, req *bucket.Request, assumed statement.LoginValues) bucket.Grant {
	req.Session = c.conn.Owner().ID()
	req.Key = c.login.Key
	req.Digest = c.login.digest
	req.Trusted = true
	c.login.Own.Request(req, c.state.NeededValues()|c.login.Own.Detected(assumed))
	if assumed&statement.LoginDatabase == 0 {
		c.preferNeutral(req)
	}
	g := c.askBucket(r, req)
	if other := neutralFallbackRequest(req, g.Err); other != nil && c.mayShare() {
		return c.askBucket(r, other)
	}
	return g
}

// askBucket sends the bucket a request whose login fields are already set, and waits for the reply.
func (c *Client) askBucket(r *request, req *bucket.Request) bucket.Grant {
	if req.Trusted { // not set for a login to another server, which negotiates features again
		req.Negotiated = c.login.answer.Value().features
		req.Language = c.login.Base.Language()
	}
	c.conn.Charge(req)
	if r != nil {
		req.Extension = *r.extension()
	}
	a := getAcquisition(&c.conn.Host().Acquisitions)
	a.owner, a.request = c.conn.Owner(), req
	if !c.control.beginWait(a) {
		a.free()
		return bucket.Grant{Err: bucket.ErrWithdrawn}
	}
	err := c.conn.Bucket().Governor.TellHere(bucket.Acquire{Request: req, Watch: a.watch, Reply: a.reply, Died: c.conn.Owner(), Held: a.onHeld})
	if err == nil && !a.replied.Load() && !c.awaitGrant(r, a) {
		_ = c.control.endWait() // a reply may still arrive, so the acquisition is not reused
		return bucket.Grant{Err: bucket.ErrWithdrawn}
	}
	refused, g := c.control.endWait(), a.grant
	a.free()
	if r != nil && err == nil {
		r.waits.risk.lastRequest, r.waits.risk.lastBucket = req, c.conn.Bucket()
		r.waits.extension = req.Extension
		r.attempt.expiredInOutage = req.ExpiredInOutage()
		if why := req.WaitReason(); why != "" && (g.Lease == nil || g.Lease.Waited > 0) {
			r.waits.reason = why
		}
	}
	switch {
	case err != nil:
		g.Err = c.conn.Unreachable(err)
	case refused != nil && (errors.Is(g.Err, bucket.ErrWithdrawn) || errors.Is(g.Err, coderisk.ErrChanged)):
		g.Err = refused
	}
	return g
}

// awaitGrant waits for the bucket's reply. It returns false if the session's actor has stopped.
func (c *Client) awaitGrant(r *request, a *acquisition) bool {
	if r != nil {
		if r.msg.received() {
			c.conn.WatchIfPending(r.msg.start)
		}
		c.conn.Host().Waits.Begin(&a.wait, a.signal, a.request, c.settings.Idle)
		defer a.wait.End()
		queue := c.conn.Host().Admission
		place := queue.TakePlace(c.memoryOwner())
		defer queue.FreePlace(place)
	}
	reader := codeReader{r: r, queued: a.request.Code}
	for {
		if why := a.held.Load(); why == nil {
			c.awaitSignal(r, a)
		} else if reader.wait(*why, a.signal) {
			_ = c.conn.Bucket().Governor.Tell(bucket.Withdraw{Request: a.request, Again: true})
		}
		if a.replied.Load() {
			return true
		}
		if r != nil && a.wait.NeedsWatch.Load() {
			r.watchClient(r.msg.start)
		}
		if !a.mustWithdraw.Swap(false) {
			continue
		}
		if c.control.hasStopped() {
			return false
		}
		_ = c.conn.Bucket().Governor.Tell(bucket.Withdraw{Request: a.request})
	}
}

// awaitSignal waits for a.signal. No goroutine reads a client that has sent only a part of its request,
// so awaitSignal polls that client for a disconnect: the request must not run minutes after the client has given up.
func (c *Client) awaitSignal(r *request, a *acquisition) {
	if r == nil || r.msg.received() {
		<-a.signal
		return
	}
	select {
	case <-a.signal:
	case <-time.After(retryInterval):
		if c.conn.Left() {
			c.ClientLost(nil, true)
		}
	}
}

// watchClient lets a second goroutine read from the client, so that an attention or a disconnect is
// noticed. It does nothing while a part of the request is still unread.
func (r *request) watchClient(since time.Time) {
	if r.msg.received() {
		r.client.conn.Watch(since)
	}
}

// attach assigns a granted lease to the client, and claims its server session. If the request was
// cancelled meanwhile, attach returns the lease to the bucket.
func (r checkout) attach(l *bucket.Lease) txstate.Decision {
	c := r.client
	c.control.setBackend(l)
	d := c.stepKind(txstate.EvGranted)
	if d.Release {
		c.control.setBackend(nil)
		c.giveBack(l, d.How)
		d.Release = false
		return d
	}
	c.lease = l
	s := c.session()
	c.state.Attach(s, uint64(c.conn.Owner().ID()), c.resets.count, &r.analysis.want)
	s.Raw = s.Wire.Reattach(l.Conn.Net, s.Raw)
	l.SetUser(c.conn)
	c.conn.Usage.Attach(l)
	return d
}

// acquisition is one pending request to the bucket for a backend.
type acquisition struct {
	request *bucket.Request
	owner   client.Owner
	refused *refusal.Error // why the wait was aborted; guarded by control.mu

	replied      atomic.Bool // the bucket has replied, which it does exactly once unless the session's actor stops
	grant        bucket.Grant
	mustWithdraw atomic.Bool // the request must be withdrawn from the queue
	wait         waittimer.Wait
	held         atomic.Pointer[wait.Reason] // set if the bucket delays the request until stored code is read
	signal                                   // signals a change of replied, mustWithdraw, wait.NeedsWatch or held

	pool *sync.Pool // where free puts the acquisition

	// The bucket's callbacks, allocated once and reused with the acquisition.
	watch  func(*actor.Context[bucket.Msg], func(actor.Down) bucket.Msg) func()
	reply  actor.Reply[bucket.Grant]
	onHeld func(wait.Reason)
}

// getAcquisition returns an unused acquisition from pool, or a new one.
func getAcquisition(pool *sync.Pool) *acquisition {
	if a, ok := pool.Get().(*acquisition); ok {
		return a
	}
	a := &acquisition{signal: newSignal(), pool: pool}
	a.watch = func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
		return a.owner.Watch(g, wrap)
	}
	a.reply = func(g bucket.Grant) error {
		a.grant = g
		a.replied.Store(true)
		a.notify()
		return nil
	}
	a.onHeld = func(why wait.Reason) {
		a.held.Store(&why)
		a.notify()
	}
	return a
}

// wake makes the waiting goroutine withdraw the request. a may be nil.
func (a *acquisition) wake() {
	if a != nil {
		a.mustWithdraw.Store(true)
		a.notify()
	}
}

// free recycles an acquisition that was answered or never sent.
func (a *acquisition) free() {
	select {
	case <-a.signal:
	default:
	}
	a.replied.Store(false)
	a.mustWithdraw.Store(false)
	a.wait.NeedsWatch.Store(false)
	a.held.Store(nil)
	a.request = nil
	a.owner = nil
	a.refused = nil
	a.grant = bucket.Grant{}
	a.pool.Put(a)
}
