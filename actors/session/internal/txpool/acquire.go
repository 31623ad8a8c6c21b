package txpool

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
)

// acquire resumes the client's last lease if nobody has needed it since, or else asks the bucket
// for a backend and waits.
func (p *Pool) acquire(r *request) txstate.Decision {
	if r.err = p.passGate(r); r.err != nil {
		return p.refused(r)
	}
	if r.run.lookedUp, r.err = p.awaitCode(r); r.err != nil {
		return p.refused(r)
	}
	p.detectHostName(r, false)
	now := r.msg.start
	if r.msg.packets != 1 || r.run.lookedUp { // the client may have been slow to send it
		now = p.conn.Now()
	}
	g := bucket.Grant{Lease: p.conn.Lane().AtHand()}
	if g.Lease == nil {
		if g.Lease = p.resume(now); g.Lease != nil && g.Lease.Claim(now) == bucket.Revoking {
			p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(g.Lease, bucket.Known)))
			g.Lease = nil
		}
	}
	if g.Lease == nil {
		p.conn.Usage.BeginWait(nil)
		for again := true; again; {
			req := &bucket.Request{Print: p.setupPrint(&r.judged.want), SameConn: r.effects()&(statement.ReadsLast|statement.NeedsEarlier) != 0}
			g = p.ask(req, r)
			again = g.Err != nil && p.sharingRefused(req, g.Err)
		}
		now = p.conn.Now()
		p.conn.Usage.EndWait(g, now)
	}
	p.watchClient(r, now)
	if g.Lease == nil {
		r.err = g.Err
		return p.refused(r)
	}
	return p.attach(g.Lease, r)
}

// ask sends the bucket a request for a backend, and waits for the answer. r is the client's
// request, nil if the client is not to be watched meanwhile.
func (p *Pool) ask(req *bucket.Request, r *request) bucket.Grant {
	req.Session, req.Key, req.Digest, req.Trusted = p.conn.Owner().ID(), p.login.key, p.login.digest, true
	p.nameHost(req)
	p.nameDatabase(req)
	return p.send(req, r)
}

// send is ask for a request that names its login.
func (p *Pool) send(req *bucket.Request, r *request) bucket.Grant {
	p.conn.Charge(req)
	a := acquisitions.Get().(*acquisition)
	a.owner, a.request = p.conn.Owner(), req
	if !p.control.beginWait(a) {
		a.free()
		return bucket.Grant{Err: bucket.ErrWithdrawn}
	}
	err := p.conn.Bucket().Governor.TellHere(bucket.Acquire{Request: req, Watch: a.watch, Reply: a.reply, Died: p.died})
	if err == nil && !a.answered.Load() && !p.await(a, r) {
		_ = p.control.endWait() // an answer may still come, so a is not reused
		return bucket.Grant{Err: bucket.ErrWithdrawn}
	}
	refused, g := p.control.endWait(), a.answer
	a.free()
	switch {
	case err != nil:
		g.Err = p.conn.Unreachable(err)
	case refused != nil && errors.Is(g.Err, bucket.ErrWithdrawn):
		g.Err = refused
	}
	return g
}

// await waits for the bucket's answer. It returns false if the session's actor has stopped.
func (p *Pool) await(a *acquisition, r *request) bool {
	if r != nil {
		if r.msg.complete {
			p.conn.WatchIfPending(r.msg.start)
		}
		waits.begin(a, p.settings.Idle)
		defer a.waits.Add(1)
	}
	for {
		<-a.signal
		if a.answered.Load() {
			return true
		}
		if r != nil && a.long.Load() {
			p.watchClient(r, r.msg.start)
		}
		if !a.woken.Swap(false) {
			continue
		}
		if p.control.hasStopped() {
			return false
		}
		_ = p.conn.Bucket().Governor.Tell(bucket.Withdraw{Request: a.request})
	}
}

// watchClient has the client watched while it waits, unless more of its request is to come.
func (p *Pool) watchClient(r *request, since time.Time) {
	if r.msg.complete {
		p.conn.Watch(since)
	}
}

// attach makes a granted lease the client's, unless its request was given up meanwhile.
func (p *Pool) attach(l *bucket.Lease, r *request) txstate.Decision {
	p.control.setBackend(l.Conn)
	d := p.on(txstate.EvGranted)
	if d.Release {
		p.control.setBackend(nil)
		p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(l, d.How)))
		d.Release = false
		return d
	}
	p.lease = l
	p.values.Acquired()
	s := p.session()
	p.claim(l.Conn, s, &r.judged.want)
	s.raw = p.server.Reattach(l.Conn.Net, s.raw)
	l.SetUser(p.conn)
	p.conn.Usage.Attach(l)
	return d
}

// acquisition is one request for a backend, on its way to the bucket and back.
type acquisition struct {
	request *bucket.Request
	owner   client.Owner
	refused *refusal.Error // why it must not wait any longer; guarded by control

	answered atomic.Bool // answer is set; it comes exactly once, unless the session's actor stops
	answer   bucket.Grant
	woken    atomic.Bool   // the request was given up
	long     atomic.Bool   // the client has waited for so long that it must be watched
	signal   chan struct{} // one of these has changed

	waits atomic.Uint64 // waits that are over

	// The bucket's callbacks, made once for all uses of the acquisition.
	watch func(*actor.Context[bucket.Msg], func(actor.Down) bucket.Msg) func()
	reply actor.Reply[bucket.Grant]
}

var acquisitions = sync.Pool{New: func() any {
	a := &acquisition{signal: make(chan struct{}, 1)}
	a.watch = func(g *actor.Context[bucket.Msg], wrap func(actor.Down) bucket.Msg) func() {
		return a.owner.Watch(g, wrap)
	}
	a.reply = func(g bucket.Grant) error {
		a.answer = g
		a.answered.Store(true)
		a.notify()
		return nil
	}
	return a
}}

func (a *acquisition) notify() {
	select {
	case a.signal <- struct{}{}:
	default:
	}
}

// wake makes the waiting goroutine withdraw the request. a may be nil.
func (a *acquisition) wake() {
	if a != nil {
		a.woken.Store(true)
		a.notify()
	}
}

// free recycles an acquisition that was answered or never sent.
func (a *acquisition) free() {
	select {
	case <-a.signal:
	default:
	}
	a.answered.Store(false)
	a.woken.Store(false)
	a.long.Store(false)
	a.request, a.owner, a.refused, a.answer = nil, nil, nil, bucket.Grant{}
	acquisitions.Put(a)
}
