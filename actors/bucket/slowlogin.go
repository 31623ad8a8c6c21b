package bucket

import "errors"

// recordProgress notes that a step of the login has completed. It runs on the dial's goroutine.
func (d *dial) recordProgress() { d.ticksSinceProgress.Store(0) }

// A login has stalled if one of its steps has lasted for this many ticks. The steps are timed
// separately, because a distant server or a saturated node lengthens all of them.
const (
	stallTicks            = 2 // at least one second
	stallTicksAfterCancel = 5 // at least four seconds
)

// stallThreshold decides when a login has stalled. A cancellation helps only if logins to other databases
// are faster. So after a cancellation the threshold is raised, until a login has proved to be fast.
type stallThreshold struct {
	raisedTicks int // the raised threshold; 0 unless a login was canceled and none has been fast since
}

func (p *stallThreshold) stalled(d *dial) bool {
	return int(d.ticksSinceProgress.Load()) >= max(p.raisedTicks, stallTicks)
}

func (p *stallThreshold) recordCancellation() {
	p.raisedTicks = max(p.raisedTicks, stallTicksAfterCancel)
}

// recordResponse notes that the server has accepted or refused a login.
func (p *stallThreshold) recordResponse(d *dial) {
	switch {
	case !d.slow():
		p.reset()
	case p.raisedTicks > 0: // the server is slow, so let other logins take as long
		p.raisedTicks = max(p.raisedTicks, d.ticks+stallTicks)
	}
}

func (p *stallThreshold) reset() { p.raisedTicks = 0 }

// mayRestart reports whether the login may be canceled, so that its request tries again. That happens
// at most once per request, because the server may only be slow.
func (d *dial) mayRestart() bool { return !d.unclaimed() && !d.canceled && !d.req.slowLoginCanceled }

// doCancelSlowLogin cancels a slow login to free its slot.
type doCancelSlowLogin struct{ dial *dial }

func (doCancelSlowLogin) effect() {}

// errNoLoginResponse is the error of a login that doCancelSlowLogin canceled.
var errNoLoginResponse = errors.New("bucket: no response to a login")

// cancelSlowLogin frees a slot by canceling one stalled login. It does so only if the pool is full and
// a request for another destination is waiting. The request whose login is canceled keeps waiting.
func (s *state) cancelSlowLogin() []effect {
	if s.reach.pendingLogins == 0 {
		s.reach.stallThreshold.reset()
	}
	hasRoom := (s.conns.open < s.limit() || s.conns.idle.len()+len(s.conns.spares) > 0) && !s.onlyBackgroundSlotLeft()
	if s.reach.slowLogins == 0 || s.queue.waiting == 0 || hasRoom || s.conns.closing+len(s.conns.slotRecipients)+len(s.conns.cleanings) > 0 {
		return nil
	}
	for _, d := range s.conns.dials {
		if !s.reach.stallThreshold.stalled(d) || !d.mayRestart() {
			continue
		}
		if s.queue.anyWaiter(func(r *Request) bool { return destinationOf(&r.Key) != d.to && s.mayOpen(r) }) {
			d.req.slowLoginCanceled = true
			s.reach.stallThreshold.recordCancellation()
			return []effect{doCancelSlowLogin{d}}
		}
	}
	return nil
}
