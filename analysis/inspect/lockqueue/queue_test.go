package lockqueue

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/internal/testing/testleak"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestMain(m *testing.M) { testleak.Main(m) }

const blocker blocking.SPID = 900

// request accepts every offer, but stays on the server until the test ends its Run.
type request struct {
	Run
	offers atomic.Int64
	ticket atomic.Pointer[Ticket]
}

func (r *request) GoAside(t *Ticket) bool {
	r.offers.Add(1)
	r.ticket.Store(t)
	return true
}

// rig has three requests, which the server reports as blocked. The last one is connected to another server.
type rig struct {
	*Queue
	t        *testing.T
	requests [3]request
	queries  atomic.Int64

	belowLimit, fleetHasRoom atomic.Bool

	mu    sync.Mutex
	fault func(context.Context) error // replaces the answer
}

func inRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r, began := &rig{t: t}, time.Now()
		var conns []Conn
		for i, address := range []string{"a", "a", "b"} {
			r.requests[i].Begin(&r.requests[i], nil, began.Add(time.Duration(i-3)), began)
			conns = append(conns, Conn{SPID: blocking.SPID(51 + i), Address: address, Run: &r.requests[i].Run})
		}
		r.Queue = New(Options{
			Enabled:    func() bool { return true },
			AtLimit:    func() bool { return !r.belowLimit.Load() },
			NearlyFull: func() bool { return !r.fleetHasRoom.Load() },
			HasRoom:    func(int) bool { return r.fleetHasRoom.Load() },
			List:       func(context.Context) ([]Conn, error) { return conns, nil },
			Ask:        func(ctx context.Context) (*blocking.Answer, error) { return r.ask(ctx, conns, time.Since(began)) },
		})
		defer r.Close()
		test(r)
	})
}

func (r *rig) ask(ctx context.Context, conns []Conn, waited time.Duration) (*blocking.Answer, error) {
	r.queries.Add(1)
	r.mu.Lock()
	fault := r.fault
	r.mu.Unlock()
	if fault != nil {
		return nil, fault(ctx)
	}
	var waits []blocking.Wait
	for _, c := range conns {
		waits = append(waits, blocking.Wait{Waiter: c.SPID, Blocker: blocker, For: waited})
	}
	a := blocking.NewAnswer(waits, map[blocking.SPID]blocking.Session{blocker: {Idle: time.Hour}})
	a.AskedAt, a.Scope.Address = time.Now(), "a"
	return a, nil
}

func (r *rig) pause(d time.Duration) {
	testwait.Pause(r.t.Context(), d)
	synctest.Wait()
}

// setAside causes a brief shortage, and returns the ticket of the second request.
func (r *rig) setAside() *Ticket {
	r.SetWaiting(true)
	r.SetWaiting(false)
	r.pause(3 * interval)
	for i, want := range []int64{0, 1, 0} {
		if got := r.requests[i].offers.Load(); got != want {
			r.t.Fatalf("request %d has had %d offers", i, got)
		}
	}
	return r.requests[1].ticket.Load()
}

func TestQueriesOnlyWhileNeeded(t *testing.T) {
	inRig(t, func(r *rig) {
		queriesIn := func(d time.Duration) int64 {
			r.queries.Store(0)
			r.pause(d)
			return r.queries.Load()
		}
		if n := queriesIn(time.Minute); n != 0 {
			r.t.Errorf("%d queries in a pool with room", n)
		}
		ticket := r.setAside()
		if n := queriesIn(5 * time.Second); n != 50 || !ticket.Blocked() || ticket.MayReturn() {
			r.t.Errorf("%d queries in 5 s; blocked: %t", n, ticket.Blocked())
		}
		if behind, scope := r.Behind(); behind[blocker] != 1 || scope.Address != "a" {
			r.t.Errorf("%v are aside on %v", behind, scope)
		}
		ticket.Leave()
		for i := range r.requests {
			r.requests[i].End()
		}
		r.SetWaiting(true)
		if n := queriesIn(time.Minute); n != 0 {
			r.t.Errorf("%d queries, although no request could be set aside", n)
		}
	})
}

func TestWaitsThatAreNoShortage(t *testing.T) {
	inRig(t, func(r *rig) {
		expectQueries := func(wait time.Duration, want bool) {
			r.t.Helper()
			r.SetWaiting(true)
			r.pause(wait)
			r.SetWaiting(false)
			r.pause(time.Minute)
			if asked := r.queries.Load() > 0; asked != want {
				r.t.Errorf("after a wait of %v, the server was asked: %t", wait, asked)
			}
		}
		r.belowLimit.Store(true)
		expectQueries(time.Minute, false)
		r.belowLimit.Store(false)
		r.fleetHasRoom.Store(true)
		expectQueries(lastingWait-interval, false)
		expectQueries(lastingWait+interval, true)
	})
}

func TestQueueOfAnyProcess(t *testing.T) {
	for _, tc := range []struct{ hasRoom, lasting, short bool }{{true, false, false}, {true, true, true}, {false, false, true}} {
		inRig(t, func(r *rig) {
			r.fleetHasRoom.Store(tc.hasRoom)
			r.NoteQueue(tc.lasting)
			r.pause(3 * interval)
			if offers := r.requests[1].offers.Load(); (offers > 0) != tc.short {
				r.t.Errorf("%+v: %d offers", tc, offers)
			}
		})
	}
}

func TestRequestsReturnWithoutAnswers(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(context.Context) error
		delay time.Duration
	}{
		"an error":      {func(context.Context) error { return errors.New("failed") }, 0},
		"no connection": {func(context.Context) error { return nil }, blocking.MaxAge},
		"a hang":        {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, blocking.MaxAge},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, func(r *rig) {
				ticket, began := r.setAside(), time.Now()
				r.mu.Lock()
				r.fault = tc.fault
				r.mu.Unlock()
				<-ticket.Wake()
				if took := time.Since(began); took < tc.delay || took > tc.delay+interval || !ticket.MayReturn() || ticket.Blocked() {
					r.t.Errorf("it returned after %v; blocked: %t", took, ticket.Blocked())
				}
			})
		})
	}
}

func TestCloseLetsRequestsReturn(t *testing.T) {
	inRig(t, func(r *rig) {
		ticket := r.setAside()
		r.Close()
		if !ticket.MayReturn() {
			r.t.Error("the request stays aside")
		}
		ticket.Leave()
	})
}

func TestOfferMissesTheNextRequest(t *testing.T) {
	var r request
	first, second := time.Unix(1, 0), time.Unix(2, 0)
	r.Begin(&r, nil, second, second)
	if r.offerSentAt(first, NewTicket()) || !r.offerSentAt(second, NewTicket()) || r.Offer(NewTicket()) {
		t.Errorf("the request has had %d offers", r.offers.Load())
	}
	if allocs := testing.AllocsPerRun(10, func() { r.Begin(&r, nil, first, first); r.End() }); allocs > 0 {
		t.Errorf("a request allocates %v times", allocs)
	}
}
