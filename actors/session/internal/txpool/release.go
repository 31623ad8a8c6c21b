package txpool

import (
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/statement"
)

// release gives the backend back to the bucket, if the client has one. A backend in a known
// state only rests: the client can resume it until another client needs it.
func (p *Pool) release(how bucket.GiveBack, now time.Time) {
	if l, how := p.detach(how, now); l != nil && !p.rest(l, how, now) {
		p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(l, how)))
	}
}

// rest lets a detached lease rest, and reports whether it does.
func (p *Pool) rest(l *bucket.Lease, how bucket.GiveBack, now time.Time) bool {
	if how != bucket.Known || resetAhead(l.Conn) || p.conn.Lane().IsBeside() || p.core.Left() || !l.Rest(now) {
		return false
	}
	p.resting = l
	return true
}

// releaseIdle is release for timers and other clients, which must not do the governor's work.
func (p *Pool) releaseIdle(how bucket.GiveBack) {
	if l, how := p.detach(how, p.conn.Now()); l != nil {
		p.released(p.conn.Bucket().Governor.Tell(p.releaseOf(l, how)))
	}
}

// detach takes the backend from the session, and returns the state in which to release it.
func (p *Pool) detach(how bucket.GiveBack, now time.Time) (*bucket.Lease, bucket.GiveBack) {
	l := p.lease
	if l == nil {
		return nil, how
	}
	s := p.session()
	p.lease = nil
	p.server.Detach()
	p.conn.Usage.Detach(now)
	l.Conn.Session.Transaction = s.spare.Descriptor
	if p.login.traits.Keeps && (s.needsCleaning || how == bucket.Used && p.leavesResidue()) {
		l.Conn.Kept = true
	}
	switch broken := p.control.setBackend(nil); {
	case broken, how == bucket.Used && (p.outOfStep || s.recovery.Off() || p.state.Lasting()):
		return l, bucket.Broken // a reset would not make it as good as new
	case how == bucket.Known && s.needsCleaning:
		return l, bucket.Used
	case how == bucket.Known:
		in := s.settings.Database()
		switch {
		case s.settings.Unknown().Has(statement.Database), s.neutral && s.needsReset:
			in = backend.AnyDatabase
		case s.neutral && in == "":
			in = p.login.base.Database()
		}
		l.Conn.Session.SetDatabase(in)
		if p.sendAhead(l, s) != nil {
			return l, bucket.Broken
		}
	}
	return l, how
}

func (p *Pool) releaseOf(l *bucket.Lease, how bucket.GiveBack) bucket.Release {
	return bucket.Release{Session: p.conn.Owner().ID(), Lease: l, How: how}
}

// released handles the result of sending a release.
func (p *Pool) released(err error) {
	if err != nil { // the bucket takes back the leases of a stopped actor
		p.conn.Owner().Stop(p.conn.Error(refusal.Internal, nil, "failed to release the server connection"))
	}
}

// resume returns the resting lease, or nil if the client cannot have it any more.
func (p *Pool) resume(now time.Time) *bucket.Lease {
	l := p.resting
	if p.resting = nil; l == nil || !l.Resume(now) {
		return nil
	}
	return l
}

// Park implements client.Service.
func (p *Pool) Park() {
	p.owner.submit(func() {
		if l := p.resume(time.Now()); l != nil {
			p.released(p.conn.Bucket().Governor.Tell(p.releaseOf(l, bucket.Known)))
		}
	})
}
