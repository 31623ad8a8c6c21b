package forecast

import (
	"maps"
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
)

var (
	serializable = statement.Settings{}.WithIsolation(statement.Serializable)

	begin          = Setup{Begins: true}
	strict         = Setup{Settings: serializable}
	strictAndBegin = Setup{Settings: serializable, Begins: true}
	snapshot       = Setup{Settings: statement.Settings{}.WithIsolation(statement.Snapshot)}
)

func join(p *Pools, n int) (all []*Member) {
	for range n {
		all = append(all, p.Join(backend.Key{}))
	}
	return all
}

func TestOneConnectionFollowsItsLastTwoClients(t *testing.T) {
	m := new(Pools).Join(backend.Key{})
	for i, step := range []struct {
		needed *Setup
		want   Setup
	}{
		{&strict, Setup{}},
		{&strict, strict},
		{&strictAndBegin, strictAndBegin},
		{&strict, strict},
		{&snapshot, Setup{}},
		{&snapshot, snapshot},
		{nil, Setup{}},
		{&begin, Setup{}},
		{&begin, begin},
		{&Setup{}, Setup{}},
	} {
		if got := m.Offer(step.needed, true); got != step.want {
			t.Errorf("handoff %d: %+v, want %+v", i, got, step.want)
		}
		m.Withdraw()
	}
}

func TestIdleConnectionsCoverEachUsualSetup(t *testing.T) {
	for name, tt := range map[string]struct {
		cycle []*Setup
		want  map[Setup]int
	}{
		"one kind":           {[]*Setup{&begin}, map[Setup]int{begin: 6}},
		"two kinds":          {[]*Setup{&begin, &strict}, map[Setup]int{begin: 3, strict: 3}},
		"a rarer kind":       {[]*Setup{&begin, &begin, &begin, &begin, &begin, &begin, &begin, &strict}, map[Setup]int{begin: 5, strict: 1}},
		"login settings":     {[]*Setup{{}, &strict}, map[Setup]int{{}: 3, strict: 3}},
		"unpredictable ones": {[]*Setup{nil}, map[Setup]int{{}: 6}},
	} {
		members := join(new(Pools), 10)
		for i := range maxHistory {
			members[0].Offer(tt.cycle[i%len(tt.cycle)], true)
		}
		got := map[Setup]int{}
		for i, m := range members[:6] {
			got[m.Offer(tt.cycle[i%len(tt.cycle)], true)]++
		}
		if !maps.Equal(got, tt.want) {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

func TestConnectionThatMustNotBeResetGetsNoSetup(t *testing.T) {
	m := new(Pools).Join(backend.Key{})
	for range 3 {
		if got := m.Offer(&strict, false); got != (Setup{}) {
			t.Errorf("%+v", got)
		}
	}
}

// Clients with settings of their own must not make the forecast grow, and closed connections must leave nothing behind.
func TestForecastIsBounded(t *testing.T) {
	const conns = 20
	p, random := new(Pools), rand.New(rand.NewPCG(1, 2))
	members := join(p, conns)
	f := &members[0].pool.forecast
	for range 5000 {
		at := random.IntN(conns)
		switch random.IntN(10) {
		case 0:
			closed := members[at]
			closed.Leave()
			closed.Offer(&strict, true) // its holder may not have noticed yet
			members[at] = p.Join(backend.Key{})
		case 1, 2:
			members[at].Withdraw()
		default:
			language := string(rune('A' + random.IntN(300)))
			members[at].Offer(&Setup{Settings: statement.Settings{}.WithLanguage(language), Begins: random.IntN(2) == 0}, true)
		}
		demand, supply := f.none.demand, f.none.supply
		for _, k := range f.kinds {
			demand += k.demand()
			supply += k.plain.supply + k.begins.supply
		}
		for _, m := range members {
			if m.supplies != nil {
				supply--
			}
		}
		if demand != len(f.history) || supply != 0 || len(f.kinds) > maxHistory+conns {
			t.Fatalf("%d kinds; a demand of %d for %d handoffs; the supply is off by %d", len(f.kinds), demand, len(f.history), supply)
		}
	}
	for _, m := range members {
		m.Leave()
	}
	if len(p.byKey) != 0 {
		t.Errorf("%d forecasts remain", len(p.byKey))
	}
}
