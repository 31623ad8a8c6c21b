package bucket

import (
	"cmp"
	"container/heap"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

// traffic runs a state against clients and a server in virtual time.
type traffic struct {
	t      *testing.T
	st     *state
	rng    *rand.Rand
	now    time.Time
	events events

	login, query time.Duration // server time per login, and mean time per query
	stalledUntil time.Time

	sessions actor.ID
	then     map[*Request]func()               // each client's next action after its call
	holds    map[*Request]func(release func()) // for each request that pins, the function to run once it has a connection
	calls    []call
	logins   int
	spares   trafficSpares
}

// call is a request that got a connection.
type call struct {
	user             string
	arrived, granted time.Time
}

type event struct {
	at time.Time
	do func()
}

// events is a min-heap ordered by time.
type events []event

func (e events) Len() int           { return len(e) }
func (e events) Less(i, j int) bool { return e[i].at.Before(e[j].at) }
func (e events) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)        { *e = append(*e, x.(event)) }

func (e *events) Pop() any {
	last := (*e)[len(*e)-1]
	*e = (*e)[:len(*e)-1]
	return last
}

func newTraffic(t *testing.T, limit int, login, query time.Duration) *traffic {
	if raceEnabled {
		t.Skip("has one goroutine: see raceEnabled")
	}
	x := &traffic{
		t: t, st: newState(Settings{Limit: limit, MaxParallelLogins: 64, ReverifyAfter: time.Hour}),
		rng: rand.New(rand.NewPCG(1, 1)), now: epoch, login: login, query: query, then: map[*Request]func(){},
		holds: map[*Request]func(func()){},
	}
	x.st.sparePlan.enabled = true
	x.spares.ready = map[*spare]bool{}
	var tick func()
	tick = func() {
		x.carryOut(x.st.tick(x.now, nil))
		x.after(tickInterval, tick)
	}
	x.after(tickInterval, tick)
	return x
}

func (x *traffic) after(d time.Duration, f func()) { heap.Push(&x.events, event{x.now.Add(d), f}) }

// onServer schedules server work, which a stall delays.
func (x *traffic) onServer(d time.Duration, f func()) {
	x.after(max(x.stalledUntil.Sub(x.now), 0)+d, f)
}

// randomDuration returns a random duration with a mean of d.
func (x *traffic) randomDuration(d time.Duration) time.Duration {
	return time.Duration(x.rng.ExpFloat64() * float64(d))
}

// run advances the clock by d, and returns the calls and the number of logins in that time.
func (x *traffic) run(d time.Duration) (calls []call, logins int) {
	x.calls, x.logins = nil, 0
	end := x.now.Add(d)
	for x.events[0].at.Before(end) {
		e := heap.Pop(&x.events).(event)
		x.now, x.st.now = e.at, e.at
		e.do()
	}
	x.now = end
	return x.calls, x.logins
}

func (x *traffic) carryOut(effects []effect) {
	for ; len(effects) > 0; effects = effects[1:] {
		switch e := effects[0].(type) {
		case doServeNext:
			effects = append(effects, x.st.serveNext()...)
		case doGrant:
			x.calls = append(x.calls, call{e.req.Key.User, e.req.arrived, x.now})
			if hold := x.holds[e.req]; hold != nil {
				x.after(0, func() { hold(func() { x.carryOut(x.st.release(e.req.Session, e.lease.ID, Known, x.now)) }) })
				continue
			}
			x.onServer(x.query/2+x.randomDuration(x.query/2), func() {
				x.carryOut(x.st.release(e.req.Session, e.lease.ID, Known, x.now))
				x.then[e.req]()
				delete(x.then, e.req)
			})
		case doDial:
			x.logins++
			if x.spares.ready[e.dial.spare] {
				x.spares.used++
			}
			x.onServer(x.login, func() { x.carryOut(x.st.handleDialResult(e.dial, newConn(e.dial.req.Key, x.now), nil, x.now)) })
		case doOpenSpare:
			x.openSpare(e.spare)
		case doCloseSpare:
			x.spares.abandoned++
			x.onServer(time.Millisecond, func() { x.carryOut(x.st.handleCloseResult(e.slotRecipient)) })
		case doClose:
			if e.plannedSpare != nil {
				x.onServer(time.Millisecond, func() { x.carryOut(x.st.handleClosedForSpare(e.plannedSpare)) })
				continue
			}
			x.onServer(time.Millisecond, func() { x.carryOut(x.st.handleCloseResult(e.slotRecipient)) })
		case doNotifyHeld:
			e.held(e.why)
		case doAwaitLogin:
			x.after(e.after, func() { x.carryOut(x.st.handleLoginDue(x.now)) })
		case doStartReservationTimer:
			x.after(e.after, func() { x.carryOut(x.st.releaseExpiredReservations(x.now)) })
		default:
			x.t.Fatalf("unexpected effect %#v", e)
		}
	}
}

// send makes one call with the pool key of a user.
func (x *traffic) send(user, tenant string, then func()) {
	x.sessions++
	r := request(x.sessions, user, "db", "p")
	r.Trusted, r.Key.Transaction, r.Login, r.Tenant.Name = true, true, nil, tenant
	r.arrived, r.deadline = x.now, x.now.Add(time.Minute)
	x.then[r] = then
	x.carryOut(x.st.acquire(r, x.now))
}

// loop adds n clients that send one call after another.
func (x *traffic) loop(n int, user, tenant string) {
	var again func()
	again = func() { x.after(x.randomDuration(time.Millisecond), func() { x.send(user, tenant, again) }) }
	for range n {
		again()
	}
}

// addOpenLoopLoad adds an open-loop load: calls arrive at the given rate per second, whether
// or not earlier ones have ended.
func (x *traffic) addOpenLoopLoad(rate int, user string) {
	x.after(x.randomDuration(time.Second/time.Duration(rate)), func() {
		x.send(user, "", func() {})
		x.addOpenLoopLoad(rate, user)
	})
}

func meanWait(calls []call) (sum time.Duration) {
	for _, c := range calls {
		sum += c.granted.Sub(c.arrived)
	}
	return sum / time.Duration(len(calls))
}

func share(calls []call, user string) float64 {
	others := slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.user == user })
	return 1 - float64(len(others))/float64(len(calls))
}

// longestOvertaken returns the longest time that a call waited beyond the time
// when FIFO order would have served it.
func longestOvertaken(calls []call) (longest time.Duration) {
	inOrder := slices.SortedStableFunc(slices.Values(calls), func(a, b call) int { return a.arrived.Compare(b.arrived) })
	for i, c := range inOrder {
		longest = max(longest, c.granted.Sub(calls[i].granted))
	}
	return longest
}

func TestStandingQueueCausesFewLogins(t *testing.T) {
	const login, query = 200 * time.Millisecond, 20 * time.Millisecond
	for _, load := range []struct {
		name                 string
		limit, keys, clients int
		tenants              bool
		throughput           float64 // minimum throughput, relative to a pool that never replaces connections
	}{
		{"short queue", 50, 5, 65, false, 0.9},
		{"long queue", 50, 5, 500, false, 0.9},
		{"queue of several seconds", 20, 5, 3000, false, 0.9},
		{"tenants", 50, 5, 2500, true, 0.9},
		{"small pool", 8, 4, 32, false, 0.9},
		{"a connection per key", 2, 2, 20, false, 0.9},
		{"more keys than connections", 16, 20, 800, false, 0.85},
	} {
		t.Run(load.name, func(t *testing.T) {
			t.Parallel()
			x := newTraffic(t, load.limit, login, query)
			for i := range load.clients {
				tenant := ""
				if load.tenants {
					tenant = fmt.Sprint(i)
				}
				x.loop(1, fmt.Sprint("user", i%load.keys), tenant)
			}
			x.run(3 * time.Second)
			const span = 5 * time.Second
			calls, logins := x.run(span)
			throughput := float64(len(calls)) / float64(load.limit*int(span/query))
			t.Logf("%d calls, %d logins, throughput %.2f, overtaken for at most %v", len(calls), logins, throughput, longestOvertaken(calls))
			if logins*1000 >= 20*len(calls) || throughput < load.throughput {
				t.Errorf("want fewer than 20 logins per 1,000 calls, and a throughput of %.2f", load.throughput)
			}
			if got := longestOvertaken(calls); got > maxOvertakenTime+login && !load.tenants {
				t.Errorf("a call was overtaken for %v", got)
			}
		})
	}
}

// With many tenants, each call is for a random key, so the demand of the keys fluctuates.
func TestFluctuatingDemandCausesFewLogins(t *testing.T) {
	for _, inProgress := range []int{60, 150, 400, 1000} {
		const limit, query, span = 50, 100 * time.Millisecond, 40 * time.Second
		x := newTraffic(t, limit, 200*time.Millisecond, query)
		var again func()
		again = func() { x.send(fmt.Sprint("user", x.rng.IntN(5)), "", again) }
		for range inProgress {
			again()
		}
		x.run(5 * time.Second)
		calls, logins := x.run(span)
		throughput := float64(len(calls)) / float64(limit*span/query)
		t.Logf("%d calls in progress: %d calls, %d logins, throughput %.2f", inProgress, len(calls), logins, throughput)
		if logins*1000 >= 10*len(calls) || throughput < 0.85 {
			t.Error("want fewer than 10 logins per 1,000 calls, and a throughput of 0.85")
		}
	}
}

func TestPoolRecoversFromAStall(t *testing.T) {
	for _, login := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 900 * time.Millisecond} {
		x := newTraffic(t, 50, login, 25*time.Millisecond) // the pool is 20% busy
		for i, rate := range []int{200, 100, 60, 30, 10} {
			x.addOpenLoopLoad(rate, fmt.Sprint("user", i))
		}
		x.run(5 * time.Second)
		x.stalledUntil = x.now.Add(3 * time.Second)
		_, logins := x.run(3*time.Second + 5*time.Second)
		calls, _ := x.run(2 * time.Second)
		t.Logf("%d logins of %v", logins, login)
		if wait := meanWait(calls); wait > time.Millisecond {
			t.Errorf("logins of %v: the mean wait is %v, 5 s after the stall", login, wait)
		}
	}
}

// A pool key with a sudden load gets its share of a busy pool. Until then its
// requests are overtaken only for a bounded time.
func TestShareFollowsDemand(t *testing.T) {
	// If the queue wait exceeds maxOvertakenTime, the keys' shares of the pool oscillate,
	// so only the bounds are checked.
	for clients, settles := range map[int]bool{40: true, 400: true, 1000: false} {
		const limit, login = 20, 200 * time.Millisecond
		x := newTraffic(t, limit, login, 20*time.Millisecond)
		x.loop(clients, "ann", "")
		x.run(2 * time.Second)
		x.loop(3*clients, "bob", "")
		shift, logins := x.run(poolTurnoverTime)
		calls, _ := x.run(poolTurnoverTime)
		t.Logf("%d clients: share %.2f after %d logins, overtaken for at most %v", clients, share(calls, "bob"), logins, longestOvertaken(shift))
		if got := share(calls, "bob"); settles && math.Abs(got-0.75) > 0.03 {
			t.Errorf("%d clients: three quarters of them got %.2f of the calls", clients, got)
		}
		if most := urgentPaceFactor * limit; logins > most {
			t.Errorf("%d clients: %d logins, the pace allows %d", clients, logins, most)
		}
		if got := longestOvertaken(shift); got > maxOvertakenTime+login {
			t.Errorf("%d clients: a call was overtaken for %v", clients, got)
		}
	}
}

// Tenants share the pool equally although neither can use the other's connections.
func TestTenantsWithOwnKeysShareEqually(t *testing.T) {
	x := newTraffic(t, 20, 200*time.Millisecond, 20*time.Millisecond)
	x.loop(500, "large", "large")
	x.run(2 * time.Second)
	x.loop(20, "small", "small")
	x.run(poolTurnoverTime)
	calls, _ := x.run(poolTurnoverTime)
	if got := share(calls, "small"); got < 0.45 || got > 0.55 {
		t.Errorf("the small tenant got %.2f of the calls", got)
	}
}

// If every call needs a login, the replacement rate limit does not delay the logins.
func TestUnavoidableLoginsAreNotPaced(t *testing.T) {
	x := newTraffic(t, 10, 10*time.Millisecond, 10*time.Millisecond)
	for i := range 1000 {
		x.after(time.Duration(i)*5*time.Millisecond, func() { x.send(fmt.Sprint("user", i), "", func() {}) })
	}
	calls, _ := x.run(6 * time.Second)
	slowest := slices.MaxFunc(calls, func(a, b call) int { return cmp.Compare(a.granted.Sub(a.arrived), b.granted.Sub(b.arrived)) })
	if wait := slowest.granted.Sub(slowest.arrived); len(calls) != 1000 || wait > 2*x.login {
		t.Errorf("%d calls, the longest wait is %v", len(calls), wait)
	}
}

func TestPace(t *testing.T) {
	const ms = time.Millisecond
	waiter := func(timeout, overtakenFor time.Duration) *Request {
		r := &Request{arrived: epoch, deadline: epoch.Add(timeout)}
		if overtakenFor > 0 {
			r.overtakenAt = epoch.Add(-overtakenFor)
		}
		return r
	}
	patient, overdue := waiter(time.Minute, 0), waiter(time.Minute, maxOvertakenTime/3)
	for name, tt := range map[string]struct {
		claim replacementRequest
		after time.Duration // time since the last replacement, in a pool of 20
	}{
		"contested":                {replacementRequest{Request: patient, contested: true}, 500 * ms},
		"a new queue":              {replacementRequest{Request: patient, contested: true, shortageSince: epoch.Add(100 * ms)}, 100*ms + unusedAfter},
		"overdue":                  {replacementRequest{Request: overdue, contested: true}, 125 * ms},
		"at the bound":             {replacementRequest{Request: waiter(time.Minute, maxOvertakenTime), contested: true, rivalHasPriority: true}, 0},
		"stranded":                 {replacementRequest{Request: patient, stranded: true, contested: true}, 125 * ms},
		"stranded and overdue":     {replacementRequest{Request: overdue, stranded: true, contested: true}, 0},
		"unavoidable":              {replacementRequest{Request: patient, stranded: true, idleSince: epoch}, 0},
		"just released":            {replacementRequest{Request: patient, idleSince: epoch.Add(-100 * ms)}, unusedAfter - 100*ms},
		"long idle":                {replacementRequest{Request: patient, idleSince: epoch.Add(-time.Second)}, 0},
		"short timeout":            {replacementRequest{Request: waiter(100*ms, 0), idleSince: epoch}, 50 * ms},
		"own key just became busy": {replacementRequest{Request: patient, idleSince: epoch.Add(-time.Second), busySince: epoch}, unusedAfter},
		"unneeded connection":      {replacementRequest{Request: patient, idleSince: epoch.Add(-unneededAfter), busySince: epoch, idleConnUnneeded: true}, 0},
		"no queue":                 {replacementRequest{Request: waiter(0, 0), idleSince: epoch}, 0},
	} {
		p, due := pace{last: epoch}, epoch.Add(tt.after)
		if tt.after > 0 && (p.admit(tt.claim, 20, grantsPerReplacement, epoch) || !p.next.Equal(due)) {
			t.Errorf("%s: the next look is after %v, want %v", name, p.next.Sub(epoch), tt.after)
		}
		if !p.admit(tt.claim, 20, grantsPerReplacement, due) {
			t.Errorf("%s: not admitted after %v", name, tt.after)
		}
	}
	p := pace{last: epoch}
	if p.admit(replacementRequest{Request: patient, contested: true}, 20, grantsPerReplacement-1, epoch) || !p.next.Equal(epoch.Add(maxReplacementInterval)) {
		t.Errorf("after few calls, the next look is after %v", p.next.Sub(epoch))
	}
	if p.admit(replacementRequest{Request: patient, contested: true, rivalHasPriority: true}, 20, grantsPerReplacement, epoch.Add(time.Second)) {
		t.Error("a connection was taken from a waiter with priority")
	}
	p = pace{last: epoch, meanLoginTime: 50 * ms}
	soon := replacementRequest{Request: patient, idleSince: epoch, busySince: epoch, idleConnNeededSoon: true}
	if p.admit(soon, 20, grantsPerReplacement, epoch) || !p.next.Equal(epoch.Add(200*ms)) {
		t.Errorf("a connection that is needed soon is replaced after %v, want four logins", p.next.Sub(epoch))
	}
}

// hold makes one call that keeps its connection for a given time.
func (x *traffic) hold(user string, d time.Duration) {
	x.sessions++
	r := request(x.sessions, user, "db", "p")
	r.Trusted, r.Key.Transaction, r.Login = true, true, nil
	r.arrived, r.deadline = x.now, x.now.Add(time.Minute)
	x.holds[r] = func(release func()) { x.after(d, release) }
	x.carryOut(x.st.acquire(r, x.now))
}

// every calls f at random times with a mean interval.
func (x *traffic) every(interval time.Duration, f func()) {
	x.after(x.randomDuration(interval), func() {
		f()
		x.every(interval, f)
	})
}

func waitPercentile(calls []call, percent int) time.Duration {
	var waits []time.Duration
	for _, c := range calls {
		waits = append(waits, c.granted.Sub(c.arrived))
	}
	slices.Sort(waits)
	return waits[len(waits)*percent/100]
}

// Each tenant has its own login, and some occupy a connection with a request that does not end.
func TestNoLongWaitBesideIdleConnections(t *testing.T) {
	for _, login := range []time.Duration{10 * time.Millisecond, 50 * time.Millisecond} {
		x := newTraffic(t, 20, login, 50*time.Millisecond)
		for i := range 8 {
			x.hold(fmt.Sprint("user", i), time.Hour)
		}
		x.every(20*time.Millisecond, func() { x.send(fmt.Sprint("user", x.rng.IntN(30)), "", func() {}) })
		x.run(10 * time.Second)
		calls, logins := x.run(30 * time.Second)
		median, p99 := waitPercentile(calls, 50), waitPercentile(calls, 99)
		t.Logf("%d logins of %v for %d calls: median wait %v, p99 %v", logins, login, len(calls), median, p99)
		if median > login*5/4 || p99 > 4*login {
			t.Error("want a median of one login, and a p99 of four")
		}
	}
}

// A node in a fleet of ten has about as many slots as pool keys. One call in 200 is slow.
func TestFewSlotsPerKeyCauseFewLogins(t *testing.T) {
	for slots, most := range map[int]int{4: 150, 5: 35, 6: 25} { // maps slots to the maximum logins per 1,000 calls
		x := newTraffic(t, slots, 25*time.Millisecond, 10*time.Millisecond)
		for i, rate := range []int{19, 9, 6, 4, 4} {
			user := fmt.Sprint("user", i)
			x.addOpenLoopLoad(rate, user)
			x.every(200*time.Second/time.Duration(rate), func() { x.hold(user, 500*time.Millisecond) })
		}
		x.run(10 * time.Second)
		calls, logins := x.run(3 * time.Minute)
		p99 := waitPercentile(calls, 99)
		t.Logf("%d slots: %d logins per 1,000 calls, mean wait %v, p99 %v", slots, 1000*logins/len(calls), meanWait(calls), p99)
		if 1000*logins > most*len(calls) || p99 > 4*x.login {
			t.Errorf("want at most %d logins per 1,000 calls, and a p99 of four logins", most)
		}
	}
}

// By chance, a key's connections are often all busy while another key's second one is idle.
func TestSteadyLoadKeepsItsConnections(t *testing.T) {
	for _, slots := range []int{5, 6} {
		x := newTraffic(t, slots, 30*time.Millisecond, 20*time.Millisecond)
		for i, rate := range []int{24, 12, 12} {
			x.addOpenLoopLoad(rate, fmt.Sprint("user", i))
		}
		x.run(10 * time.Second)
		calls, logins := x.run(3 * time.Minute)
		t.Logf("%d slots: %d logins per 1,000 calls, mean wait %v, p99 %v", slots, 1000*logins/len(calls), meanWait(calls), waitPercentile(calls, 99))
		if 1000*logins > 3*len(calls) || meanWait(calls) > x.query/5 {
			t.Error("want at most 3 logins per 1,000 calls, and a mean wait of a fifth of a call")
		}
	}
}

// A request that waits for its key's busy connection does not delay a later one that must log in anyway.
func TestStrandedRequestDoesNotWaitForThePace(t *testing.T) {
	x := newTraffic(t, 3, 200*time.Millisecond, time.Millisecond)
	for range 20 {
		for _, user := range []string{"ann", "bob", "cy"} {
			x.send(user, "", func() {})
		}
		x.run(250 * time.Millisecond)
	}
	x.hold("ann", time.Hour)
	x.send("ann", "", func() {})
	if x.st.queue.waiting != 1 {
		t.Fatal("another key's only connection was replaced immediately")
	}
	x.send("dee", "", func() {})
	if x.st.queue.waiting != 0 {
		t.Errorf("%d requests wait beside %d idle connections", x.st.queue.waiting, x.st.conns.idle.len())
	}
}

func TestOnlyKeysInRegularUseAreReported(t *testing.T) {
	x := newTraffic(t, 2, 10*time.Millisecond, time.Millisecond)
	for i := range 20 {
		for _, user := range []string{"ann", "bob", "cy", fmt.Sprint("once", i)} {
			x.send(user, "", func() {})
		}
		x.run(time.Second)
	}
	if got := x.st.usage().Keys; got != 3 {
		t.Errorf("%d keys, want 3", got)
	}
	x.carryOut(x.st.pause())
	if got := x.st.usage().Keys; got != 0 {
		t.Errorf("%d keys while paused", got)
	}
	x.run(useWindow + tickInterval)
	if x.st.keyUsage.active != 0 || len(x.st.keyUsage.byKey) != 0 {
		t.Errorf("unused keys remain: %+v", x.st.keyUsage)
	}
}
