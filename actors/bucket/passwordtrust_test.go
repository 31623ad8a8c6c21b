package bucket

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/backend"
	pacing "sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/tds"
)

const testTrust = 5 * time.Second

// trustRig is a state whose clients all have one password.
type trustRig struct {
	*state
	t           *testing.T
	transaction bool
	database    string // the login's default database
	sessions    actor.ID
}

// newTrustRig returns a pool with one idle connection, whose password has just become too old.
func newTrustRig(t *testing.T, limit int, transaction bool) *trustRig {
	x := &trustRig{t: t, transaction: transaction, database: "db"}
	x.state = newState(Settings{Limit: limit, MaxParallelLogins: 8, ReverifyAfter: time.Hour, TrustPasswordFor: testTrust})
	x.now = epoch
	first := only[doGrant](t, x.accept(x.logIn()))
	x.release(first.req.Session, first.lease.ID, Unused, x.now)
	x.now = epoch.Add(testTrust)
	return x
}

func (x *trustRig) request(session actor.ID) *Request {
	r := request(session, "ann", "", "p")
	r.Key.Transaction = x.transaction
	r.Login.Version = tds.V74
	r.arrived, r.deadline = x.now, x.now.Add(time.Minute)
	return r
}

func (x *trustRig) logIn() []effect {
	x.sessions++
	r := x.request(x.sessions)
	r.AnswerOnly = x.transaction
	return x.acquire(r, x.now)
}

// ask is the request of a connected client.
func (x *trustRig) ask(session actor.ID) []effect {
	r := x.request(session)
	r.Trusted, r.Login = true, nil
	return x.acquire(r, x.now)
}

// dialOf returns the one dial that effects begin, after the close that it may have to wait for.
func (x *trustRig) dialOf(effects []effect) *dial {
	x.t.Helper()
	if countOf[doClose](effects) > 0 {
		effects = x.handleCloseResult(only[doClose](x.t, effects).slotRecipient)
	}
	return only[doDial](x.t, effects).dial
}

func (x *trustRig) accept(effects []effect) []effect {
	x.t.Helper()
	d := x.dialOf(effects)
	c := newConn(d.req.Key, x.now)
	c.Answer = &backend.Answer{Database: x.database}
	return x.handleDialResult(d, c, nil, x.now)
}

func (x *trustRig) reject(effects []effect) []effect {
	x.t.Helper()
	return x.handleDialResult(x.dialOf(effects), nil, errPassword, x.now)
}

func countOf[E effect](effects []effect) (n int) {
	for _, e := range effects {
		if _, ok := e.(E); ok {
			n++
		}
	}
	return n
}

// storm sends n logins, and returns all their effects.
func (x *trustRig) storm(n int) (out []effect) {
	for range n {
		out = append(out, x.logIn()...)
	}
	return out
}

func TestConcurrentLoginsShareOnePasswordCheck(t *testing.T) {
	const n = 2500
	for _, limit := range []int{1, 5} {
		x := newTrustRig(t, limit, true)
		out := x.storm(n)
		if got := countOf[doReplyFromCache](out); got != 0 || x.queue.waiting != 0 {
			t.Fatalf("limit %d: %d logins were answered before the check, and %d are queued", limit, got, x.queue.waiting)
		}
		if got := countOf[doReplyFromCache](x.accept(out)); got != n || x.conns.open-x.conns.closing != 1 {
			t.Errorf("limit %d: the check has answered %d logins, and left %d connections", limit, got, x.conns.open-x.conns.closing)
		}
		x.now = x.now.Add(testTrust - 1)
		only[doReplyFromCache](t, x.logIn())
		only[doGrant](t, x.ask(x.sessions))
	}
}

func TestARejectedCheckRefusesItsLogins(t *testing.T) {
	x := newTrustRig(t, 5, true)
	out := x.reject(x.storm(3))
	if got := countOf[doRefuse](out); got != 3 || countOf[doReplyFromCache](out) > 0 {
		t.Errorf("%d of 3 logins were refused", got)
	}
	only[doGrant](t, x.ask(1)) // a connected client keeps the pool's connections, as it would keep its own
}

func TestLoginsDoNotWaitForAFailingCheck(t *testing.T) {
	for name, fail := range map[string]func(*trustRig, *dial) []effect{
		"slow":        func(x *trustRig, _ *dial) []effect { return x.tick(x.now.Add(passwordCheckWait), nil) },
		"unreachable": func(x *trustRig, d *dial) []effect { return x.handleDialResult(d, nil, errUnreachable, x.now) },
		"server full": func(x *trustRig, d *dial) []effect { return x.handleDialResult(d, nil, refusedWith(17809), x.now) },
	} {
		x := newTrustRig(t, 5, true)
		if got := countOf[doReplyFromCache](fail(x, x.dialOf(x.storm(3)))); got != 3 {
			t.Errorf("%s: %d of 3 logins were answered", name, got)
		}
		only[doReplyFromCache](t, x.logIn())
		if countOf[doGrant](x.ask(x.sessions)) > 0 {
			t.Errorf("%s: an unchecked session got a connection", name)
		}
	}
}

// fullTrustRig returns a pool whose only connection is held, with sessions 2 to 4 admitted meanwhile. release frees the
// connection.
func fullTrustRig(t *testing.T) (x *trustRig, release func() []effect) {
	x = newTrustRig(t, 1, true)
	held := only[doGrant](t, x.ask(1)).lease
	if out := x.storm(3); countOf[doReplyFromCache](out) != 3 || len(out) != 3 {
		t.Fatalf("logins in a full pool cause %v", out)
	}
	return x, func() []effect { return x.release(1, held.ID, Unused, x.now) }
}

func TestAFullPoolChecksThePasswordAtTheFirstRequest(t *testing.T) {
	x, release := fullTrustRig(t)
	x.ask(2)
	x.ask(3)
	first := only[doGrant](t, x.accept(release()))
	if next := only[doGrant](t, x.release(2, first.lease.ID, Unused, x.now)); first.lease.Warm || next.req.Session != 3 {
		t.Errorf("the first lease is %+v, and session %v is next", first.lease, next.req.Session)
	}
	if got := countOf[doCancelWatch](x.tick(x.now, nil)); got != 3 || len(x.passwords.checks)+len(x.passwords.unchecked) > 0 {
		t.Errorf("%d watches have ended, and the bucket keeps %+v", got, x.passwords)
	}
}

func TestAnUncheckedSessionRunsNothingWithARejectedPassword(t *testing.T) {
	x, release := fullTrustRig(t)
	x.ask(2)
	if effects := x.reject(release()); countOf[doGrant](effects)+countOf[doRefuse](effects) > 0 {
		t.Errorf("the first rejection causes %v", effects)
	}
	x.now = x.now.Add(pacing.SecondAttemptDelay)
	if got := only[doRefuse](t, x.reject(x.tick(x.now, nil))); !errors.Is(got.err, errPassword) {
		t.Errorf("the first request got %v", got.err)
	}
	x.conns.takeSlot() // a connection of the same login that was open all along
	x.conns.idle.put(newConn(x.request(0).Key, epoch))
	only[doRefuse](t, x.ask(3))
	only[doGrant](t, x.ask(1))
	for session := range actor.ID(5) {
		x.handleSessionDown(session, x.now)
	}
	x.tick(x.now, nil)
	if len(x.passwords.checks)+len(x.passwords.unchecked) > 0 {
		t.Errorf("the bucket keeps %+v", x.passwords)
	}
}

func TestAnUncheckedSessionDoesNotPassToAnotherProcess(t *testing.T) {
	x, release := fullTrustRig(t)
	passes := func(session actor.ID) bool {
		r := x.request(session)
		return x.exportLogin(Export{Session: session, Key: r.Key, Digest: r.Digest, Current: true}) != nil
	}
	if !passes(1) || passes(2) {
		t.Errorf("the verified session passes: %t; the unchecked one: %t", passes(1), passes(2))
	}
	release()
	x.accept(x.tick(x.now, nil))
	if !passes(2) {
		t.Error("the session does not pass after its check")
	}
}

func TestIdleSessionsAreCheckedOnceThePoolHasRoom(t *testing.T) {
	x, release := fullTrustRig(t)
	release()
	x.accept(x.tick(x.now, nil))
	only[doGrant](t, x.ask(2))
}

func TestAPausedBucketStillAnswersLogins(t *testing.T) {
	x := newTrustRig(t, 5, true)
	x.pause()
	only[doReplyFromCache](t, x.logIn())
}

func TestSessionPoolingChecksInPlace(t *testing.T) {
	for _, limit := range []int{2, 5} {
		x := newTrustRig(t, limit, false)
		x.conns.takeSlot()
		x.conns.idle.put(newConn(x.request(0).Key, epoch))
		out := x.storm(2)
		if got := countOf[doGrant](out); got != 0 {
			t.Fatalf("limit %d: %d logins were served before the check", limit, got)
		}
		if got := countOf[doGrant](x.accept(out)); got != 2 || x.conns.open != 2 {
			t.Errorf("limit %d: the check has served %d of 2 logins, with %d connections", limit, got, x.conns.open)
		}
	}
}

func TestACheckShowsANewDefaultDatabase(t *testing.T) {
	x := newTrustRig(t, 5, true)
	former := x.conns.idle.oldestFirst()[0].Answer
	x.database = "other"
	if got := only[doReplyFromCache](t, x.accept(x.logIn())); got.answer.Database != "other" || !x.hasFormerDefault(x.request(9), former) {
		t.Errorf("the login ends up in %s", got.answer.Database)
	}
}

// With a login per tenant, nearly every visit needs a check. It must cost no more than the login for a connected client.
func TestFrequentPasswordChecksCostOnlyTheLogin(t *testing.T) {
	const limit, tenants = 8, 100
	x := newTrustRig(t, limit, true)
	x.sparePlan.enabled = true
	visit := func(tenant int) (d *dial, tested bool) {
		x.now = x.now.Add(2 * testTrust / tenants)
		x.sessions++
		r := x.request(x.sessions)
		r.Key.User, r.Digest[0], r.AnswerOnly = fmt.Sprint("tenant", tenant), byte(tenant), true
		for todo := x.acquire(r, x.now); len(todo) > 0; todo = todo[1:] {
			switch e := todo[0].(type) {
			case doClose:
				if e.plannedSpare != nil {
					todo = append(todo, x.handleClosedForSpare(e.plannedSpare)...)
				} else {
					todo = append(todo, x.handleCloseResult(e.slotRecipient)...)
				}
			case doDial:
				d, tested = e.dial, x.cachedSharingResult(e.dial.req) == nil
				todo = append(todo, x.accept([]effect{e})...)
			case doGrant:
				todo = append(todo, x.release(e.req.Session, e.lease.ID, Unused, x.now)...)
			}
		}
		return d, tested
	}
	for i := range 2 * tenants {
		visit(i % tenants)
	}
	for i := range tenants {
		if d, tested := visit(i); d.req.check == nil || d.spare == nil || tested || x.conns.open > limit {
			t.Fatalf("tenant %d: check %v, spare %v, test for sharing %v, %d connections", i, d.req.check != nil, d.spare != nil, tested, x.conns.open)
		}
	}
}
