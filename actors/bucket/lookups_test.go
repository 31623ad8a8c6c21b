package bucket

import (
	"errors"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
)

// risky sends a request with the given risk. It runs the callback once it has a connection.
func (x *traffic) risky(level coderisk.Level, hold func(release func())) *Request {
	x.sessions++
	r := request(x.sessions, "app", "db", "p")
	r.Trusted, r.Key.Transaction, r.Login = true, true, nil
	r.Code = coderisk.Use{Level: level, Database: "db"}
	r.arrived, r.deadline = x.now, x.now.Add(time.Hour)
	x.holds[r] = hold
	x.carryOut(x.st.acquire(r, x.now))
	return r
}

func (x *traffic) wantLeases(after time.Duration, want int) {
	x.t.Helper()
	x.run(after)
	if got := len(x.st.conns.leases); got != want {
		x.t.Fatalf("%d leases after %v, want %d", got, x.now.Sub(epoch), want)
	}
}

func TestWhoGetsTheLastConnection(t *testing.T) {
	for level, want := range map[coderisk.Level][2]int{
		coderisk.None: {4, 4}, coderisk.Known: {4, 4}, coderisk.Partial: {3, 4},
		coderisk.Unprepared: {3, 3}, coderisk.LockedOut: {3, 3}, coderisk.Unread: {3, 3},
	} {
		x := pinTraffic(t, 4)
		for range 3 {
			x.risky(coderisk.Unprepared, holdForever)
		}
		x.wantLeases(time.Second, 3)
		r := x.risky(level, holdForever)
		x.wantLeases(codeStallAfter/2, want[0])
		if waits := want[0] == 3; waits != (r.WaitReason() != "") || waits && (&governor{state: x.st}).waiterInfos(x.now)[0].Why != r.WaitReason() {
			t.Errorf("level %d: the reason is %q", level, r.WaitReason())
		}
		x.wantLeases(codeStallAfter, want[1])
	}
}

func TestConnectionForLookupsIsDemand(t *testing.T) {
	x := pinTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 2}))
	x.risky(coderisk.Unprepared, holdForever)
	x.risky(coderisk.Unprepared, holdForever)
	x.wantLeases(2*localWait, 1)
	x.st.now = x.now
	u := x.st.usage()
	x.carryOut(x.st.entitle(Entitle{Version: 2, Slots: u.InUse + u.Waiting}))
	x.wantLeases(localWait, 2)
}

func TestUnreadCodeDelaysOnlyItself(t *testing.T) {
	x, served := pinTraffic(t, 8), false
	for range 100 {
		x.risky(coderisk.Unread, holdForever)
	}
	x.wantLeases(time.Second, 3)
	if x.st.now = x.now; x.st.demand() != 2 {
		t.Errorf("the node asks for %d slots that it could not use", x.st.demand())
	}
	x.send("app", "", func() { served = true })
	x.run(100 * time.Millisecond)
	if !served {
		t.Error("a request without unread code waits")
	}
	for _, l := range x.st.conns.leases {
		l.Code.Set(coderisk.Use{})
	}
	x.wantLeases(2*codeReviewInterval, 6)
}

func TestReplacementKeepsItsPlaceAndDeadline(t *testing.T) {
	x := pinTraffic(t, 1)
	var release func()
	x.risky(coderisk.None, func(f func()) { release = f })
	old := x.risky(coderisk.Unread, holdForever)
	x.risky(coderisk.None, holdForever)
	x.run(time.Second)
	if out := x.st.withdrawToReplace(old); len(out) != 1 || !errors.Is(out[0].(doRefuse).err, coderisk.ErrChanged) {
		t.Fatalf("effects: %v", out)
	}
	r := request(old.Session, "app", "db", "p")
	r.Trusted, r.Key.Transaction, r.Login, r.Replaces = true, true, nil, old
	r.arrived, r.deadline, x.holds[r] = x.now, x.now.Add(time.Hour), holdForever
	x.carryOut(x.st.acquire(r, x.now))
	release()
	if l := x.st.conns.leases[old.Session]; l == nil || l.Waited != time.Second || r.deadline != old.deadline {
		t.Errorf("lease %+v, deadline %v", l, r.deadline)
	}
}

func TestBusyPoolAsksForFewPreloads(t *testing.T) {
	x, asked := pinTraffic(t, 4), 0
	for range 500 {
		x.risky(coderisk.Unprepared, func(release func()) { x.after(20*time.Millisecond, release) }).onHeld = func(wait.Reason) { asked++ }
	}
	x.run(2 * time.Second)
	if asked == 0 || asked > int(2*time.Second/preloadInterval) {
		t.Errorf("%d sessions were asked to read code in advance", asked)
	}
}

// lookup sends a background request. The result becomes true once it is starved.
func (x *traffic) lookup() (r *Request, starved *bool) {
	x.sessions++
	r, starved = request(x.sessions, "app", "db", "p"), new(false)
	r.Trusted, r.Key.Transaction, r.Login, r.Background = true, true, nil, true
	r.arrived, r.deadline, x.holds[r] = x.now, x.now.Add(time.Hour), holdForever
	r.onHeld = func(why wait.Reason) { *starved = why == wait.LookupStarved }
	x.carryOut(x.st.acquire(r, x.now))
	return r, starved
}

func TestLookupIsStarvedAtOnceIfAllConnectionsAreHeld(t *testing.T) {
	x := pinTraffic(t, 1)
	x.risky(coderisk.Unread, holdForever)
	x.run(time.Second)
	if _, starved := x.lookup(); !*starved || !(AllHeld{}).evaluate(x.st) {
		t.Error("the lookup waits for the client that waits for it")
	}
}

func TestWaitingLookupIsDemand(t *testing.T) {
	x := pinTraffic(t, 30)
	x.carryOut(x.st.entitle(Entitle{Version: 1, Slots: 1}))
	x.risky(coderisk.Unread, holdForever)
	x.run(time.Second)
	x.lookup()
	x.run(2 * localWait)
	if x.st.now = x.now; x.st.demand() != 1 {
		t.Errorf("the node asks for %d slots", x.st.demand())
	}
}

func TestLookupFirstWaitsForABusyConnection(t *testing.T) {
	x := pinTraffic(t, 2)
	var release func()
	x.risky(coderisk.Unread, holdForever)
	x.risky(coderisk.None, func(f func()) { release = f })
	x.run(time.Second)
	first, starved := x.lookup()
	x.run(starvedAfter - time.Millisecond)
	if *starved || (AllHeld{}).evaluate(x.st) {
		t.Error("the lookup is starved early")
	}
	x.run(2 * time.Millisecond)
	if !*starved {
		t.Error("the lookup is not starved")
	}
	x.st.withdraw(first)
	if _, starved = x.lookup(); !*starved {
		t.Error("the next query waits again")
	}
	release()
	if _, starved = x.lookup(); *starved {
		t.Error("a lookup is starved at once, although the previous one got a connection")
	}
}

// riskOf gives some requests a risk, in runs that have them.
func (m *model) riskOf(r *Request) {
	if m.risks && r.Trusted && !r.Background {
		r.Code = coderisk.Use{Level: coderisk.Level(m.rng.IntN(int(coderisk.Unread) + 1)), Database: r.Key.Database, Transaction: m.rng.IntN(2) == 0}
	}
	if m.risks && r.Background {
		r.onHeld = func(wait.Reason) {}
	}
}

// checkStarved checks a notification of a background request.
func (m *model) checkStarved() {
	st, pinned := m.st, 0
	for _, r := range st.pending {
		if !r.queued && r.Code.Level == coderisk.Unread {
			pinned++
		}
	}
	for id := range st.conns.leases {
		if m.clients[id].req.Code.Level == coderisk.Unread {
			pinned++
		}
	}
	waited := slices.ContainsFunc(st.queue.background, func(r *Request) bool { return m.now.Sub(r.arrived) >= starvedAfter })
	if m.starved = m.starved || waited || pinned >= st.limit(); !m.starved {
		m.fail("a lookup is starved although %d of %d connections may be released", st.limit()-pinned, st.limit())
	}
}

// checkLookupRoom checks that no request that needs a lookup elsewhere gets the last connection that
// could run it, and that the counts of waiters are right.
func (m *model) checkLookupRoom() {
	st, needy, want := m.st, 0, lookupRoom{}
	count := func(r *Request) {
		if r.Code.Level >= coderisk.Unprepared {
			needy++
		}
	}
	for id, l := range st.conns.leases {
		if l.phase.Load() == inUse {
			count(m.clients[id].req)
		}
	}
	for _, d := range st.conns.dials {
		if !d.unclaimed() {
			count(d.req)
		}
	}
	for _, r := range st.conns.slotRecipients {
		count(r)
	}
	if needy > m.lastNeedy && needy >= max(m.limit, 2) {
		m.fail("%d of %d connections may need a lookup", needy, m.limit)
	}
	m.lastNeedy = needy
	for _, r := range st.queue.background {
		if r.onHeld != nil && r.notifiedReason == "" && !m.noQueue && (st.loginAt.IsZero() || st.loginAt.After(later(m.now, r.arrived.Add(starvedAfter)))) {
			m.fail("no timer will tell the lookup of session %d that it is starved", r.Session)
		}
	}
	for _, r := range st.queuedRequests() {
		want.track(r, 1)
	}
	if got := &st.room; got.waiting != want.waiting || got.unprepared != want.unprepared || got.blocked != want.blocked || got.overShare != want.overShare {
		m.fail("waiters for code by the state's count: %+v, in fact %+v", *got, want)
	}
}

func TestRandomSchedulesWithStoredCode(t *testing.T) {
	seeds, noticed := uint64(3000), false
	if testing.Short() || raceEnabled {
		seeds = 300
	}
	for seed := range seeds {
		m := newModel(seed)
		m.risks, m.background = true, seed%2 == 0
		if err := m.run(300); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !noticed {
			m = newModel(seed)
			m.risks, m.mutate = true, func(_ *model, e effect) []effect {
				if g, ok := e.(doGrant); ok {
					g.lease.Code.Set(coderisk.Use{})
				}
				return []effect{e}
			}
			noticed = m.run(300) != nil
		}
	}
	if !noticed {
		t.Error("the model does not notice leases without marks")
	}
}
