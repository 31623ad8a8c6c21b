package bucket

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

// fairQueueRig serves requests of tenants on one connection, without a bucket.
type fairQueueRig struct {
	s     *state
	order uint64
	used  map[string]time.Duration
}

func (g *fairQueueRig) wait(of Tenant) {
	g.order++
	g.s.enqueue(&Request{Session: actor.ID(g.order), order: g.order, Tenant: of, deadline: epoch.Add(1e6 * time.Hour)}, false)
}

// serveNext serves the tenant whose turn it is, and returns its name.
func (g *fairQueueRig) serveNext(took time.Duration) string {
	r := g.s.dequeue(func(*Request) bool { return true })
	if r == nil {
		return ""
	}
	g.s.accounts.chargeInAdvance(r, g.s.now)
	g.s.now = g.s.now.Add(took)
	g.s.accounts.settleCharge(&r.charge, g.s.now)
	g.used[r.Tenant.Name] += took
	return r.Tenant.Name
}

func newFairQueueRig() *fairQueueRig {
	g := &fairQueueRig{s: newState(Settings{}), used: map[string]time.Duration{}}
	g.s.now = epoch
	return g
}

func TestTurns(t *testing.T) {
	tests := []struct {
		name    string
		waiting []Tenant
		want    string
	}{
		{"one tenant, in order", []Tenant{{}, {}, {}}, "[  ]"},
		{"a few come before the rest of many", []Tenant{{Name: "a"}, {Name: "a"}, {Name: "a"}, {Name: "b"}, {Name: "c"}}, "[a b c a a]"},
		{"two turns for one", []Tenant{{Name: "a"}, {Name: "a"}, {Name: "a"}, {Name: "b", Weight: 2}, {Name: "b", Weight: 2}, {Name: "b", Weight: 2}, {Name: "b", Weight: 2}}, "[a b b a b b a]"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			g := newFairQueueRig()
			for _, w := range tt.waiting {
				g.wait(w)
			}
			var got []string
			for range tt.waiting {
				got = append(got, g.serveNext(10*time.Millisecond))
			}
			if fmt.Sprint(got) != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

// An idle tenant builds up no credit, and a tenant that ran alone builds up no debt.
func TestTurnsAreNotSaved(t *testing.T) {
	g := newFairQueueRig()
	for range 100 {
		g.wait(Tenant{Name: "a", Weight: 1})
		g.serveNext(time.Second)
	}
	for range 20 {
		g.wait(Tenant{Name: "a", Weight: 1})
		g.wait(Tenant{Name: "b", Weight: 1})
	}
	clear(g.used)
	for range 20 {
		g.serveNext(time.Second)
	}
	if d := (g.used["a"] - g.used["b"]).Abs(); d > 2*time.Second {
		t.Errorf("after one was away: %v", g.used)
	}
	a := g.s.accounts
	a.dropInactive()
	for range 20 {
		g.serveNext(time.Second)
	}
	if len(a.tenants) != 2 || a.activeWeight != 2 {
		t.Errorf("%d tenants, %d active, of two", len(a.tenants), a.activeWeight)
	}
	a.dropInactive()
	a.dropInactive()
	if len(a.tenants) > 1 || a.activeWeight != 0 {
		t.Errorf("%d tenants are remembered that have left", len(a.tenants))
	}
}

// Tenants with a backlog get connection time in proportion to their weights, regardless of request
// duration and number of clients.
func TestTurnsByWeight(t *testing.T) {
	if raceEnabled {
		t.Skip("has one goroutine: see raceEnabled")
	}
	seeds := uint64(200)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 1))
		g := newFairQueueRig()
		tenants := make([]Tenant, 2+rng.IntN(6))
		takes := map[string]time.Duration{}
		sum := 0
		for i := range tenants {
			tenants[i] = Tenant{Name: fmt.Sprint("t", i), Weight: 1 + rng.IntN(5)}
			takes[tenants[i].Name] = time.Duration(1+rng.IntN(50)) * time.Millisecond
			sum += tenants[i].Weight
			for range 1 + rng.IntN(30) {
				g.wait(tenants[i])
			}
		}
		for range 20_000 {
			of := g.s.nextInTurn().Tenant
			g.wait(of) // the next client arrives before this one releases
			g.serveNext(takes[of.Name])
		}
		total := g.s.now.Sub(epoch).Seconds()
		for _, n := range tenants {
			got, want := g.used[n.Name].Seconds()/total, float64(n.Weight)/float64(sum)
			if math.Abs(got-want) > 0.02 {
				t.Fatalf("seed %d: %s got %.3f of the time, want %.3f", seed, n.Name, got, want)
			}
		}
	}
}

type currentLimits struct{ tenant, user Tenant }

func (l currentLimits) Limits() (tenant, user Tenant) { return l.tenant, l.user }

// Requests that were queued before fairness.tenant was set share one account. One tenant's limit must
// not apply to all of them together.
func TestChangedLimitAppliesOnlyToItsTenant(t *testing.T) {
	for name, tt := range map[string]struct{ queuedAs, current, want Tenant }{
		"same tenant":      {Tenant{"a", 1, 1}, Tenant{"a", 2, 3}, Tenant{"a", 2, 3}},
		"tenants added":    {Tenant{}, Tenant{"a", 1, 2}, Tenant{}},
		"tenants removed":  {Tenant{"a", 1, 2}, Tenant{}, Tenant{Name: "a"}},
		"tenants replaced": {Tenant{"web", 1, 40}, Tenant{"db1", 1, 2}, Tenant{Name: "web"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := &Request{Tenant: tt.queuedAs, Limits: currentLimits{tenant: tt.current}}
			newAccounts().recordEnqueue(r)
			r.refreshLimits()
			if got := r.tenant.Tenant; got != tt.want {
				t.Errorf("account = %+v, want %+v", got, tt.want)
			}
		})
	}
}
