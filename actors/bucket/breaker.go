package bucket

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/backend"
)

// breaker is a circuit breaker for backend logins. After a failure it blocks
// logins for a while. Then one login probes whether they work again, while
// other requests wait.
type breaker struct {
	failures int       // number of failures since the last success; 0 means that logins are unrestricted
	open     bool      // the breaker is open: no login may start yet
	retryAt  time.Time // when the next probe may start
	since    time.Time // time of the first failure
	// stalledProbe is a probe login that was still running at a tick, after the server had refused the
	// previous login. The server may have vanished in a failover, so a second probe may start while
	// this field is set.
	stalledProbe *dial
	lastErr      error // error of the latest failure
}

// The pause between probes is the length of the outage so far, divided by retryFraction. A recovery
// is thus noticed at most 2% late. The pause stays between minRetryDelay and maxRetryDelay. A
// server at its connection limit gets longer pauses.
const (
	retryFraction   = 50
	minRetryDelay   = 20 * time.Millisecond
	maxRetryDelay   = time.Second
	serverFullRetry = 100 * time.Millisecond // doubles with each failure
)

// doRetry starts a timer that sends the retry message. The governor adds jitter,
// so that nodes do not probe in lockstep.
type doRetry struct {
	breaker *breaker
	after   time.Duration
}

func (doRetry) effect() {}

// fail opens the breaker and schedules the next probe. If the breaker is already open, fail only
// saves err, so concurrent failures count once.
//
// n is the number of breakers in use. The minimum pause is multiplied by n, so that many
// unavailable databases cause no more logins than one.
func (b *breaker) fail(err error, n int, now time.Time) []effect {
	b.lastErr = err
	if b.open {
		return nil
	}
	if b.failures++; b.failures == 1 {
		b.since = now
	}
	b.open = true
	after := max(now.Sub(b.since)/retryFraction, time.Duration(n)*minRetryDelay)
	if isServerFull(err) {
		after = serverFullRetry << min(b.failures-1, 10)
	}
	after = min(after, maxRetryDelay)
	b.retryAt = now.Add(after)
	return []effect{doRetry{b, after}}
}

// maxProbes returns how many logins may probe a database concurrently.
func (b *breaker) maxProbes() int {
	if b.stalledProbe != nil {
		return 2
	}
	return 1
}

// retry ends a breaker's pause, so that the next probe login may start.
func (s *state) retry(b *breaker) []effect {
	b.open = false
	return s.serveNext()
}

// destination is a database, or its read-only replica. Each can be unavailable
// while the rest of its server works.
type destination struct {
	database string
	readOnly bool
}

// readOnlyIntent is the ApplicationIntent=ReadOnly bit of LOGIN7's TypeFlags (MS-TDS 2.2.6.4).
const readOnlyIntent = 0x20

func destinationOf(k *backend.Key) destination {
	return destination{k.Database, k.TypeFlags&readOnlyIntent != 0}
}

// reachability tracks whether the server and each of its databases are available,
// and the logins in progress.
type reachability struct {
	address         string // the server's address
	hasResponded    bool   // the current server has responded to a login at least once
	serverBreaker   breaker
	unreachableAt   time.Time // time of the last login that could not reach the server
	unavailable     map[destination]*breaker
	refused         refusedKeys
	pendingLogins   int                 // number of backend logins in progress or about to start
	pendingLoginsTo map[destination]int // logins in progress by destination; the values sum to the total above
	slowLogins      int                 // number of logins in progress that are slow; see markSlowLogins
	stallThreshold  stallThreshold
	// neutralServer is backend.Target.NeutralServer, or nil if there is only
	// one server.
	neutralServer func(database string) (string, bool)
}

func newReachability() reachability {
	return reachability{unavailable: map[destination]*breaker{}, refused: newRefusedKeys(), pendingLoginsTo: map[destination]int{}}
}

// addPendingLogin counts a backend login as in progress until removePendingLogin is called. The
// count includes a login that is still waiting for its slot.
func (s *reachability) addPendingLogin(to destination) {
	s.pendingLogins++
	s.pendingLoginsTo[to]++
}

func (s *reachability) removePendingLogin(to destination) {
	s.pendingLogins--
	if s.pendingLoginsTo[to]--; s.pendingLoginsTo[to] == 0 {
		delete(s.pendingLoginsTo, to)
	}
}

// markSlowLogins runs at each tick, and marks the logins that have lasted a whole second as slow.
// Slow logins do not count toward MaxParallelLogins, because one unresponsive database would
// otherwise block all others. It also sets breaker.stalledProbe.
func (s *reachability) markSlowLogins(dials []*dial) {
	for _, d := range dials {
		d.ticksSinceProgress.Add(1)
		if d.ticks++; d.ticks == 2 {
			s.slowLogins++
		}
		if b := s.unavailable[d.to]; b != nil && b.stalledProbe == nil && isRefusal(b.lastErr) && !isServerFull(b.lastErr) {
			b.stalledProbe = d
		}
	}
}

func (d *dial) slow() bool { return d.ticks >= 2 }

// atLoginLimit reports whether the limit on parallel logins is reached.
func (s *reachability) atLoginLimit(most int) bool { return s.pendingLogins-s.slowLogins >= most }

// degraded reports whether requests may have to wait because of an outage or
// slow logins, and not only for capacity.
func (s *reachability) degraded() bool {
	return s.serverBreaker.failures > 0 || len(s.unavailable) > 0 || s.slowLogins > 0
}

// failsFast reports whether r, which may be nil, gets err instead of waiting for the server. It does if the
// bucket may be misconfigured: the server has never responded, or the handshake shows a mismatch. A connected
// client's request waits even then, because the error would disconnect it, and a reload may correct the settings.
func (s *reachability) failsFast(r *Request, err error) bool {
	connected := r != nil && r.Trusted && !r.Background
	return !connected && !inconclusive(err) && (!s.hasResponded || isMismatch(err))
}

// bypassesBreaker reports whether r makes its own attempt although connected clients wait for the server.
// It would otherwise wait behind them, instead of failing with the cause.
func (s *reachability) bypassesBreaker(r *Request) bool {
	err := s.outageFor(r)
	return err != nil && s.failsFast(r, err)
}

// mayDial reports whether a login for key k may start. The second argument is the
// limit on parallel logins.
func (s *reachability) mayDial(k *backend.Key, most int) bool {
	if s.atLoginLimit(most) {
		return false
	}
	if !s.degraded() {
		return true
	}
	if s.serverBreaker.failures > 0 && (s.serverBreaker.open || s.pendingLogins > s.slowLogins) {
		return false
	}
	to := destinationOf(k)
	if b := s.unavailable[to]; b != nil && (b.open || s.pendingLoginsTo[to] >= b.maxProbes()) {
		return false
	}
	return s.pendingLoginsTo[to] < most
}

// mayAttempt reports whether the circuit breakers allow a login for r. most is the limit on parallel logins.
func (s *reachability) mayAttempt(r *Request, most int, now time.Time) bool {
	return (s.mayDial(&r.Key, most) || s.bypassesBreaker(r)) && s.refused.mayDial(r, now)
}

// maxUnavailable limits the destinations that have their own breaker.
const maxUnavailable = 1024

// recordLoginResult updates the breakers of the server and the database with the
// result of a login.
func (s *reachability) recordLoginResult(d *dial, err error, now time.Time) []effect {
	s.removePendingLogin(d.to)
	if b := s.unavailable[d.to]; b != nil && b.stalledProbe == d {
		b.stalledProbe = nil
	}
	if d.slow() {
		s.slowLogins--
	}
	result := s.outcome(d.req, err, now)
	switch result {
	case loginDecided, keyRefused:
		if result == keyRefused {
			s.refused.recordRefusal(d.req, err, now)
		} else {
			s.refused.recordDecision(d.req, err, now)
		}
		s.stallThreshold.recordResponse(d)
		s.hasResponded, s.serverBreaker = true, breaker{}
		if !s.stillRecovering(d, err) {
			delete(s.unavailable, d.to)
		}
	case destinationUnavailable:
		s.hasResponded = s.hasResponded || isServerFull(err) // a "server full" error is a response too
		if isRefusal(err) || errors.Is(err, backend.ErrNoPrimary) {
			s.serverBreaker = breaker{} // close the server's breaker: only this database is unavailable
		}
		if s.failsFast(d.req, err) {
			return nil
		}
		b := s.unavailable[d.to]
		if b == nil {
			if len(s.unavailable) >= maxUnavailable {
				return s.serverBreaker.fail(err, 1, now)
			}
			b = &breaker{}
			s.unavailable[d.to] = b
		}
		return b.fail(err, len(s.unavailable), now)
	case serverUnreachable:
		if !s.failsFast(d.req, err) {
			s.unreachableAt = now
			return s.serverBreaker.fail(err, 1, now)
		}
	}
	return nil
}

// outcome classifies the result of a login for r, which may be nil.
func (s *reachability) outcome(r *Request, err error, now time.Time) outcome {
	if r != nil && r.Trusted && s.mayBeRecovering(err, now) {
		return destinationUnavailable
	}
	if r.waitsOutRefusals() && isUnknownRefusal(err) {
		return keyRefused
	}
	return outcomeOf(err, s.address)
}

// shouldRetry reports whether r waits for another attempt after its login failed with err. A retry
// is safe, because the client's request has not been sent yet. Requests wait out an outage, with
// two exceptions:
//   - The bucket may be misconfigured, and r is not from a connected client; see failsFast.
//   - The client is logging in, and the server's error is about that login. Many clients log in to
//     test whether a database exists, so they get the error.
func (s *reachability) shouldRetry(r *Request, err error, now time.Time) bool {
	if r.finished || r.expired(now) {
		return false
	}
	if inconclusive(err) {
		return true
	}
	if s.failsFast(r, err) {
		return false
	}
	switch s.outcome(r, err, now) {
	case serverUnreachable, keyRefused:
		return true
	case destinationUnavailable:
		return r.Trusted || !isRefusal(err) || isServerFull(err) || isFailingOver(err)
	}
	return false
}

// outageFor returns the error of the unavailable server or database, or of the refused
// login, that r is waiting for, or nil.
func (s *reachability) outageFor(r *Request) error {
	if r.Dedicated {
		return nil
	}
	if s.serverBreaker.failures > 0 {
		return s.serverBreaker.lastErr
	}
	if b := s.unavailable[destinationOf(&r.Key)]; b != nil {
		return b.lastErr
	}
	if e := s.refused.of(r); e != nil {
		return e.lastErr
	}
	return nil
}

// expireBreakers drops the breakers of databases that are no longer requested,
// and allows a probe where a retry timer was lost.
func (s *reachability) expireBreakers(now time.Time) {
	s.refused.expire(now)
	if s.serverBreaker.open && now.Sub(s.serverBreaker.retryAt) > maxRetryDelay {
		s.serverBreaker.open = false
	}
	for to, b := range s.unavailable {
		switch late := now.Sub(b.retryAt); {
		case late > 10*maxRetryDelay && s.pendingLoginsTo[to] == 0:
			delete(s.unavailable, to)
		case late > maxRetryDelay:
			b.open = false
		}
	}
}
