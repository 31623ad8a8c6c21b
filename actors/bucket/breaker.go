package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/backend"
)

// breaker is a circuit breaker for backend logins. After a failure none begins
// for a while; then a single one finds out whether logins work again, while the
// requests behind it wait.
type breaker struct {
	failures int       // since the last success; 0: logins are free
	open     bool      // no login may begin yet
	retryAt  time.Time // when that ends
	since    time.Time // of the first failure
	// stalled is a login that has lasted into a tick although the one before was refused. Its host
	// may have left in the failover, so one more login may run beside it.
	stalled *dial
	last    error // of the last failure
}

// The pause between the logins that try an unavailable server or database is a fraction of the
// outage so far, so it adds that fraction at most. A server that is full gets longer pauses.
const (
	retryFraction = 50
	firstRetry    = 20 * time.Millisecond
	lastRetry     = time.Second
	noRoomRetry   = 100 * time.Millisecond // doubles
)

// doRetry has retry called after a pause, which the shell lengthens or shortens
// a little, so that nodes do not try in step.
type doRetry struct {
	breaker *breaker
	after   time.Duration
}

func (doRetry) effect() {}

// fail opens the breaker, which is one of n. Together they allow no more logins than one would.
// The failures of logins that began together count once.
func (b *breaker) fail(err error, n int, now time.Time) []effect {
	b.last = err
	if b.open {
		return nil
	}
	if b.failures++; b.failures == 1 {
		b.since = now
	}
	b.open = true
	after := max(now.Sub(b.since)/retryFraction, time.Duration(n)*firstRetry)
	if hasNoRoom(err) {
		after = noRoomRetry << min(b.failures-1, 10)
	}
	after = min(after, lastRetry)
	b.retryAt = now.Add(after)
	return []effect{doRetry{b, after}}
}

// probes is how many logins may try a database at a time.
func (b *breaker) probes() int {
	if b.stalled != nil {
		return 2
	}
	return 1
}

// retry lets the next login begin.
func (s *state) retry(b *breaker) []effect {
	b.open = false
	return s.offer()
}

// destination is what can be away by itself behind one server's address: a
// database, or its replica for reading.
type destination struct {
	database string
	readOnly bool
}

// readOnlyIntent is the bit of LOGIN7's TypeFlags (MS-TDS 2.2.6.4).
const readOnlyIntent = 0x20

func destinationOf(k *backend.Key) destination {
	return destination{k.Database, k.TypeFlags&readOnlyIntent != 0}
}

// reach is what is known of whether the server and its databases can be reached, and of
// the logins that are finding out.
type reach struct {
	address       string // of the server
	reached       bool   // it has answered a login since it is the server
	server        breaker
	unreachableAt time.Time // when a login last failed to reach it
	away          map[destination]*breaker
	dialing       int                 // backend logins in progress or about to start
	dialingTo     map[destination]int // the same by where to
	slow          int                 // of them, those that are taking long
	// neutralServer is backend.Target.NeutralServer; nil: there is one server.
	neutralServer func(database string) (string, bool)
}

func newReach() reach {
	return reach{away: map[destination]*breaker{}, dialingTo: map[destination]int{}}
}

// loginBegins and loginEnds count backend logins from when their slot is looked for.
func (s *reach) loginBegins(to destination) {
	s.dialing++
	s.dialingTo[to]++
}

func (s *reach) loginEnds(to destination) {
	s.dialing--
	if s.dialingTo[to]--; s.dialingTo[to] == 0 {
		delete(s.dialingTo, to)
	}
}

// slowLogins notes, at each tick, the logins that take longer than a whole
// second. They do not count for MaxParallelLogins any more: logins to a database
// that does not answer would use it up for all others.
func (s *reach) slowLogins(dials []*dial) {
	for _, d := range dials {
		if d.ticks++; d.ticks == 2 {
			s.slow++
		}
		if b := s.away[d.to]; b != nil && b.stalled == nil && isRefusal(b.last) && !hasNoRoom(b.last) {
			b.stalled = d
		}
	}
}

func (d *dial) slow() bool { return d.ticks >= 2 }

// doYield ends a slow login for the sake of others.
type doYield struct{ dial *dial }

func (doYield) effect() {}

// errNoAnswer is the error of a slow login that was given up for others.
var errNoAnswer = errors.New("bucket: no response to a login")

// yield gives up one slow login if all slots are taken and a request for another
// destination waits. The request that the login was for goes on waiting. Its next login is
// not given up: the server may be slow, and not away.
func (s *state) yield() []effect {
	if s.reach.slow == 0 || s.queue.waiting == 0 || s.conns.open < s.limit() || s.conns.idle.len() > 0 || s.conns.closing+len(s.conns.passing)+len(s.conns.busy) > 0 {
		return nil
	}
	for _, d := range s.conns.dials {
		if r := d.req; !d.slow() || r == nil || r.yielded || d.cut || d.passed {
			continue
		}
		if s.queue.waitsFor(func(r *Request) bool { return destinationOf(&r.Key) != d.to && s.mayOpen(r) }) {
			d.req.yielded = true
			return []effect{doYield{d}}
		}
	}
	return nil
}

// loginsTaken reports whether as many logins are under way as may be at a time.
func (s *reach) loginsTaken(most int) bool { return s.dialing-s.slow >= most }

// trouble reports whether some requests may have to wait for another reason
// than that all slots or logins are taken.
func (s *reach) trouble() bool {
	return s.server.failures > 0 || len(s.away) > 0 || s.slow > 0
}

// mayDial reports whether a login for key k may begin, with most of them at a time.
func (s *reach) mayDial(k *backend.Key, most int) bool {
	if s.loginsTaken(most) {
		return false
	}
	if !s.trouble() {
		return true
	}
	if s.server.failures > 0 && (s.server.open || s.dialing > s.slow) {
		return false
	}
	to := destinationOf(k)
	if b := s.away[to]; b != nil && (b.open || s.dialingTo[to] >= b.probes()) {
		return false
	}
	return s.dialingTo[to] < most
}

// mayOpen reports whether a connection may be opened for r, or by its session.
func (s *state) mayOpen(r *Request) bool {
	return r.Dedicated || s.reach.mayDial(&r.Key, s.set.MaxParallelLogins) && s.mayTry(r)
}

// maxAway bounds the destinations that are remembered to be away.
const maxAway = 1024

// loginEnded notes what the end of a login says about the server and the database.
func (s *reach) loginEnded(d *dial, err error, now time.Time) []effect {
	s.loginEnds(d.to)
	if b := s.away[d.to]; b != nil && b.stalled == d {
		b.stalled = nil
	}
	if d.slow() {
		s.slow--
	}
	switch s.outcome(d.req, err, now) {
	case loginJudged:
		s.reached, s.server = true, breaker{}
		delete(s.away, d.to)
	case destinationAway:
		s.reached = s.reached || hasNoRoom(err) // it has answered
		if isRefusal(err) || errors.Is(err, backend.ErrNoPrimary) {
			s.server = breaker{} // other databases need not wait for this one
		}
		if !s.reached && !errors.Is(err, errNoAnswer) {
			return nil
		}
		b := s.away[d.to]
		if b == nil {
			if len(s.away) >= maxAway {
				return s.server.fail(err, 1, now)
			}
			b = &breaker{}
			s.away[d.to] = b
		}
		return b.fail(err, len(s.away), now)
	case serverAway:
		if s.reached {
			s.unreachableAt = now
			return s.server.fail(err, 1, now)
		}
	}
	return nil
}

// outcome classifies the result of a login for r, which may be nil.
func (s *reach) outcome(r *Request, err error, now time.Time) outcome {
	if r != nil && r.Trusted && s.mayBeRecovering(err, now) {
		return destinationAway
	}
	return outcomeOf(err, s.address)
}

// waitsOut reports whether r, whose login has failed, is to wait for another one.
// Nothing was sent for it yet. A client that logs in is told what the server
// says, if that is about its login: many ask by that whether a database is there.
// With a server that has not answered once the settings are more likely to be wrong
// than the server away.
func (s *reach) waitsOut(r *Request, err error, now time.Time) bool {
	if r.gone || !r.deadline.After(now) {
		return false
	}
	if errors.Is(err, errNoAnswer) {
		return true
	}
	if !s.reached {
		return false
	}
	switch s.outcome(r, err, now) {
	case serverAway:
		return true
	case destinationAway:
		return r.Trusted || !isRefusal(err) || hasNoRoom(err) || isFailingOver(err)
	}
	return false
}

// heldUp is why r waits for a server or a database that is away, nil if it does not.
func (s *reach) heldUp(r *Request) error {
	if r.Dedicated {
		return nil
	}
	if s.server.failures > 0 {
		return s.server.last
	}
	if b := s.away[destinationOf(&r.Key)]; b != nil {
		return b.last
	}
	return nil
}

// forgetAway drops what was known of databases that nobody has asked for since,
// and goes on where a timer was lost.
func (s *reach) forgetAway(now time.Time) {
	if s.server.open && now.Sub(s.server.retryAt) > lastRetry {
		s.server.open = false
	}
	for to, b := range s.away {
		switch late := now.Sub(b.retryAt); {
		case late > 10*lastRetry && s.dialingTo[to] == 0:
			delete(s.away, to)
		case late > lastRetry:
			b.open = false
		}
	}
}
