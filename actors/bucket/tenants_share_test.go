//go:build !race

// See fairness_test.go for why this file is excluded under the race detector.

package bucket

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// One tenant with 500 busy clients shares 20 connections with ten tenants of one client each. Each
// small tenant could use one connection continuously, which is less than its share, and must get at
// least 80% of that. Without fair queuing it gets almost nothing.
func TestTenantsGetTheirShare(t *testing.T) {
	const want = 0.8
	for _, load := range []struct {
		name string
		own  bool          // each tenant has its own login, so tenants cannot share connections
		turn bool          // fair queuing is on
		hold time.Duration // how long a request holds its connection

		limit, many, few int // numbers of connections, of the large tenant's clients, and of single-client tenants
	}{
		{name: "as they come", hold: 10 * time.Millisecond},
		{name: "in turn", turn: true, hold: 10 * time.Millisecond},
		{name: "in turn, own logins", turn: true, own: true, hold: 10 * time.Millisecond},
		{name: "in turn, own logins, long", turn: true, own: true, hold: 200 * time.Millisecond},
		// The load that a balancer sends to one of three nodes, which has a third of the slots.
		{name: "in turn, one node of three", turn: true, own: true, hold: 10 * time.Millisecond, limit: 6, many: 167, few: 4},
		// With few connections and long requests, a connection is rarely released.
		{name: "in turn, few connections", turn: true, hold: 200 * time.Millisecond, limit: 3, many: 167, few: 1},
	} {
		t.Run(load.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if load.limit == 0 {
					load.limit, load.many, load.few = 20, 500, 10
				}
				r := newRig(t, Settings{Limit: load.limit}, QueueSettings{Timeout: time.Minute})
				r.srv.login = 20 * time.Millisecond
				const warmUp = time.Second
				// In a small pool, a replacement can start a series of logins that costs each small tenant
				// 0.2 s. The rate limit allows one replacement every 1.25 s, so a short span may contain
				// two.
				span := 6 * time.Second
				if testing.Short() && load.hold < 100*time.Millisecond && load.limit >= 20 {
					span = 2 * time.Second
				}
				var wg sync.WaitGroup
				var mu sync.Mutex
				begin := time.Now()
				busy := make([]time.Duration, 1+load.few)
				requests := make([]int, 1+load.few)
				for i := range load.many + load.few {
					tenant := max(0, i-load.many+1) // the first clients all belong to one tenant
					login, turn := "ann", ""
					if load.own {
						login = fmt.Sprint("tenant", tenant)
					}
					if load.turn {
						turn = fmt.Sprint("t", tenant)
					}
					if i == 0 || i >= load.many {
						r.sharedLogin(login)
					}
					s := r.session(16)
					wg.Go(func() {
						rng := rand.New(rand.NewPCG(uint64(i), 1))
						var mine time.Duration
						n := 0
						for time.Since(begin) < warmUp+span {
							<-time.After(time.Millisecond) // the client's round trip before its next request
							s.share(login, turn)
							if g := s.wait(); g.Err != nil {
								t.Error(g.Err)
								return
							}
							hold := load.hold/2 + time.Duration(rng.Int64N(int64(load.hold)))
							<-time.After(hold)
							if now := time.Since(begin); now > warmUp && now <= warmUp+span {
								mine += hold
								n++
							}
							s.release(Known)
						}
						mu.Lock()
						defer mu.Unlock()
						busy[tenant] += mine
						requests[tenant] += n
					})
				}
				wg.Wait()
				alone := span.Seconds() * load.hold.Seconds() / (load.hold + time.Millisecond).Seconds()
				least := 1e9
				for _, b := range busy[1:] {
					least = min(least, b.Seconds()/alone)
				}
				t.Logf("each of the small ones gets at least %.2f of its share, the large one %.1f connections; %d logins, %d requests", least, busy[0].Seconds()/span.Seconds(), r.srv.logins.Load(), requests)
				if load.turn && least < want {
					t.Errorf("want %.2f", want)
				}
				if !load.turn && least > 0.2 {
					t.Error("this load shows nothing")
				}
				r.end()
			})
		})
	}
}
