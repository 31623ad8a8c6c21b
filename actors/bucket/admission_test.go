package bucket

import (
	"errors"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/coderisk"
	"sluice.internal/sluice.git/internal/wait"
	"sluice.internal/sluice.git/tds"
)

// clientRequest sends a connected client's request, which never releases its connection.
func (x *traffic) clientRequest(adjust func(*Request)) *Request {
	x.sessions++
	r := request(x.sessions, "app", "db", "p")
	r.Trusted, r.Key.Transaction, r.Login = true, true, nil
	r.arrived, r.deadline = x.now, x.now.Add(time.Hour)
	if adjust != nil {
		adjust(r)
	}
	x.holds[r] = holdForever
	x.carryOut(x.st.acquire(r, x.now))
	return r
}

func failDatabase(s *state, database string, err error) {
	s.reach.unavailable[destination{database: database}] = &breaker{failures: 1, open: true, lastErr: err, retryAt: s.now.Add(time.Hour)}
}

func TestAdmissionRuleDecidesAndExplains(t *testing.T) {
	down := errors.New("no route")
	unreachable := func(s *state) { s.reach.serverBreaker = breaker{failures: 1, open: true, lastErr: down} }
	refusedWith := func(number int32) func(*state) {
		return func(s *state) {
			failDatabase(s, "db", &backend.LoginError{Errors: []*tds.ServerError{{Number: number, Text: "refused"}}})
		}
	}
	limitedTenant := func(r *Request) { r.Tenant = Tenant{Name: "acme", Most: 1} }
	pins := func(r *Request) { r.Pins = true }
	for _, c := range []struct {
		name    string
		served  int            // requests that get one of the 4 connections first
		request func(*Request) // applies to all requests
		then    func(*state)
		reason  wait.Reason
		text    string
		own     bool
	}{
		{"pause", 1, limitedTenant, func(s *state) { s.paused = true }, wait.BucketPaused, "paused", false},
		{"restart", 0, nil, func(s *state) { s.conns.closingPredecessors = 1 }, wait.BucketRestarting, "governor failed", false},
		{"tenant", 1, limitedTenant, nil, wait.TenantLimit, `"acme" has reached its limit of 1 `, true},
		{"user", 2, func(r *Request) { r.User = Tenant{Name: "ann", Most: 2} }, nil, wait.UserLimit, `"ann" has reached its limit of 2 `, true},
		{"unread code", 2, func(r *Request) { r.Code = coderisk.Use{Level: coderisk.Unread, Database: "db"} }, nil, wait.CodeShare, "their share", true},
		{"pin margin", 3, pins, nil, wait.PinMargin, "the last 1 on this node", true},
		{"reserve", 2, nil, func(s *state) { s.settings.Reserve = 2 }, wait.Reserve, "except 2 of the reserve", false},
		{"full pool", 4, nil, nil, wait.PoolFull, "all 4 connections", false},
		{"no free connection for the margin", 2, pins, func(s *state) { s.settings.Limit, s.settings.Reserve = 2, 1 }, wait.PoolFull, "all 2 connections", false},
		{"share of the slots", 2, nil, func(s *state) { s.entitle(Entitle{Version: 1, Slots: 2}) }, wait.NodeFull, "all 2 connections of this node are in use, out of max_connections 4", false},
		{"no slots hide an outage", 0, nil, func(s *state) { s.entitle(Entitle{Version: 1}); unreachable(s) }, wait.NoSlots, "bucket's 4 slots", false},
		{"an outage hides the reserve", 2, nil, func(s *state) { s.settings.Reserve = 2; unreachable(s) }, wait.ServerUnreachable, "no route", false},
		{"database", 0, nil, func(s *state) { failDatabase(s, "db", down) }, wait.DatabaseUnavailable, `"db" is unavailable: no route`, true},
		{"full server", 0, nil, refusedWith(serverFullErrors[0]), wait.ServerFull, "refused", true},
		{"logon trigger", 0, nil, refusedWith(17892), wait.ServerError, "refused", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			x := pinTraffic(t, 4)
			for range c.served {
				x.clientRequest(c.request)
			}
			x.wantLeases(100*time.Millisecond, c.served)
			if c.then != nil {
				c.then(x.st)
			}
			r := x.clientRequest(c.request)
			g := &governor{state: x.st}
			why := g.explainQueue()
			if !r.queued || r.waitReason != c.reason || why.Reason != c.reason {
				t.Fatalf("queued: %t; the request waits for %q, and the queue for %q", r.queued, r.waitReason, why.Reason)
			}
			if !strings.Contains(why.Text, c.text) || strings.Contains(why.Text, "%!") {
				t.Errorf("the explanation is %q", why.Text)
			}
			if own := g.waiterInfos(x.now)[0].Reason; (own == c.reason) != c.own {
				t.Errorf("the waiter's own reason is %q", own)
			}
			if n := testing.AllocsPerRun(10, func() { x.st.blockedBy(r) }); n > 0 {
				t.Errorf("the rule allocates %v times", n)
			}
		})
	}
}

func TestWaitersOwnReasonIsNotTheQueues(t *testing.T) {
	x := pinTraffic(t, 1)
	x.clientRequest(nil)
	x.wantLeases(time.Second, 1)
	failDatabase(x.st, "offline", errors.New("restoring"))
	x.clientRequest(func(r *Request) { r.Key.Database = "offline" })
	x.clientRequest(nil)
	g := &governor{state: x.st}
	waiters := g.waiterInfos(x.now)
	if why := g.explainQueue(); why.Reason != wait.PoolFull || waiters[0].Reason != wait.DatabaseUnavailable || waiters[1].Reason != "" {
		t.Errorf("the queue waits for %q, and its waiters are %+v", why.Reason, waiters)
	}
}
