package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A request passes the gate (see package client) before it asks for a backend, and again when it has
// one, because it may have been queued for a long time. A branch passes it in Acquire.

// errRequeue withdraws a request from the bucket's queue, so that it passes the gate again.
var errRequeue = &refusal.Error{Cause: refusal.Internal, Detail: "requeued"}

// Requeue makes a request that is queued for a backend pass the gate again.
func (p *Pool) Requeue() {
	if !p.conn.Lane().IsBeside() {
		p.control.stopWaiting(errRequeue)
	}
}

// refused ends a wait for a backend that has failed with r.err.
func (p *Pool) refused(r *request) txstate.Decision {
	if errors.Is(r.err, errRequeue) {
		r.err = nil
		return txstate.Decision{Act: txstate.ActAcquire}
	}
	return p.on(txstate.EvRefused)
}

// enters returns the databases that the request changes to.
func (r *request) enters() []string {
	if r.msg.typ != tds.PacketSQLBatch || r.msg.ignored {
		return nil
	}
	return statement.UsedDatabases(r.payload()[r.msg.headers.Size:], r.msg.complete)
}

// passGate waits for the end of a pause and follows a move. The client has no backend.
func (p *Pool) passGate(r *request) error {
	if p.conn.Lane().IsBeside() {
		return nil
	}
	p.conn.Pass.Locate(r.judged.want.Database(), r.enters(), p.core.Open())
	for v := p.conn.Pass.Check(); v != nil; v = p.conn.Pass.Check() {
		if l := p.resume(p.conn.Now()); l != nil {
			p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(l, bucket.Known)))
		}
		var err error
		if v.Pause != "" {
			_, err = p.awaitResume(r, v)
		} else {
			err = p.follow(r, v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitResume waits like a request in the queue, which an attention or the client's end wakes.
func (p *Pool) awaitResume(r *request, v *client.Verdict) (*client.Verdict, error) {
	a := &acquisition{request: new(bucket.Request), signal: make(chan struct{}, 1)}
	if p.control.beginWait(a) {
		p.watchClient(r, p.conn.Now())
		next, err := p.conn.AwaitResume(v, r.msg.start, a.signal)
		refused := p.control.endWait()
		if !errors.Is(err, client.ErrWoken) {
			return next, err
		} else if refused != nil {
			return nil, refused
		}
	}
	if m := p.control.current(); m.Wanted() { // nobody was reading the client, so its end is news
		p.on(txstate.EvLeft)
	}
	return nil, bucket.ErrWithdrawn
}

// gateError is why the gate has stopped a request whose client keeps its backend.
type gateError struct{ why *refusal.Error }

func (e gateError) Error() string { return e.why.Error() }

// recheckGate is the gate for a client that has a backend. It returns errPostponed if the client
// can give that up, to wait or move without it.
func (w preparation) recheckGate() error {
	p, r := w.p, w.r
	if p.conn.Lane().IsBeside() {
		return nil
	}
	if p.core.Open() {
		if e := p.conn.Pass.LocateInTransaction(r.judged.want.Database(), r.enters()); e != nil {
			return gateError{e}
		}
		if e := p.conn.Pass.CheckTransaction(p.core.Transaction(), r.msg.reset && !r.keepsTransaction()); e != nil {
			return gateError{e}
		}
		return nil
	}
	p.conn.Pass.Locate(r.judged.want.Database(), r.enters(), false)
	v := p.conn.Pass.Check()
	switch {
	case v == nil:
		return nil
	case p.core.Free() && !p.outOfStep && r.msg.typ != tds.PacketBulkLoad:
		return w.moveToOtherBackend()
	case v.Pause != "":
		var err error
		var e *refusal.Error
		if v, err = p.awaitResume(r, v); errors.As(err, &e) {
			return gateError{e}
		} else if err != nil {
			return query.ErrCancelled
		}
	}
	if v != nil {
		if e := p.conn.Pass.CannotFollow(v, "the client is pinned to its server connection"); e != nil {
			return gateError{e}
		}
	}
	return nil
}
