package bucket

import (
	"fmt"
	"testing"
	"time"
)

// modelSpares is the model's record of connections without a login.
type modelSpares struct {
	open    map[*spare]bool
	closing int
	seen    map[string]int // counts the situations that the schedules have reached
}

func TestRandomSchedulesWithSpares(t *testing.T) {
	t.Parallel()
	seeds, seen := uint64(400), map[string]int{}
	if testing.Short() || raceEnabled {
		seeds = 100
	}
	for seed := range seeds {
		m := newModel(seed)
		m.st.sparePlan.enabled = true
		m.fleet.on = true
		m.spares = modelSpares{open: map[*spare]bool{}, seen: seen}
		if err := m.run(300); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	t.Log(seen)
	for _, what := range []string{"used", "failed", "fenced", "paused", "over the limit", "new target", "reconnected"} {
		if seen[what] == 0 {
			t.Errorf("no schedule had a spare that was: %s", what)
		}
	}
}

// useOwnLogin turns most requests into calls of tenants with a login each, in runs with spares. The runs
// are too short to reach minCredit, so it also supplies a history of replacements.
func (m *model) useOwnLogin(r *Request, password string) {
	if !m.st.sparePlan.enabled || r.Dedicated || m.rng.IntN(8) == 0 {
		return
	}
	r.Key.User = fmt.Sprintf("t%05d", r.Session) // tenantOf derives a weight of 0 from this length
	r.Trusted = true
	m.passwords[r.Key.User+"/"+r.Key.Database] = password
	m.st.sparePlan.demand = spareDemand{lastReplacement: m.now, meanGap: time.Millisecond, meanHandshakeTime: time.Millisecond, credit: maxCredit, replacements: 256}
}

// steerSpares makes spares likely, which need a healthy pool with several idle connections. It also
// disturbs the pool while it has some.
func (m *model) steerSpares() {
	if !m.st.sparePlan.enabled {
		return
	}
	if len(m.spares.open) > 0 && m.rng.IntN(8) == 0 {
		m.disturbSpares()
	} else if m.rng.IntN(8) == 0 {
		m.unreachable = false
		clear(m.unresponsiveDBs)
		m.pause(false)
		if m.limit < slotsPerSpare {
			m.entitle(slotsPerSpare, false)
		}
	}
	for range m.rng.IntN(5) {
		m.progress()
	}
}

func (m *model) disturbSpares() {
	switch m.rng.IntN(4) {
	case 0, 1:
		m.entitle(m.rng.IntN(2), m.rng.IntN(2) == 0)
	case 2:
		m.step(m.st.vacate(Vacate{}, m.now))
		m.spares.seen["reconnected"]++
		if len(m.spares.open) > 0 {
			m.fail("a spare has survived RECONNECT")
		}
	case 3:
		for range m.limit {
			m.arrive()
		}
	}
}

func (m *model) openSpare(p *spare) {
	if m.paused || m.st.closed || m.outageDetected || m.st.conns.open > m.limit {
		m.fail("a handshake begins with %d of %d open; paused %t, outage %t", m.st.conns.open, m.limit, m.paused, m.outageDetected)
	}
	m.spares.open[p] = true
	m.later(func() {
		var err error
		if m.unreachable || m.rng.IntN(8) == 0 {
			err = errUnreachable
			m.spares.seen["failed"]++
		}
		m.step(m.st.handleSpareOpened(p, err))
		if err != nil && m.spares.open[p] {
			m.fail("a failed spare keeps its slot")
		}
	})
}

func (m *model) takeSpare(p *spare, why string) {
	if p == nil {
		return
	}
	if !m.spares.open[p] {
		m.fail("a spare is taken twice, or before it was opened")
	}
	delete(m.spares.open, p)
	m.spares.seen[why]++
}

func (m *model) closeSpare(e doCloseSpare) {
	why := "closed"
	switch {
	case e.slotRecipient != nil:
		why = "dedicated"
		m.checkSlotOrder(m.clients[e.slotRecipient.Session])
	case e.abort:
		why = "fenced"
	case m.paused:
		why = "paused"
	case m.st.retireBefore.Equal(m.now):
		why = "new target"
	case m.st.conns.open > m.limit:
		why = "over the limit"
	}
	m.takeSpare(e.spare, why)
	m.spares.closing++
	m.later(func() {
		m.spares.closing--
		m.step(m.st.handleCloseResult(e.slotRecipient))
	})
}

func (m *model) checkSpares() {
	for p := range m.spares.open {
		switch {
		case m.paused || m.st.closed:
			m.fail("a stopped bucket has a spare")
		case p.began.Before(m.st.retireBefore):
			m.fail("a spare leads to the previous target")
		case m.fleet.ticked && m.now.Sub(p.began) >= spareLifetime:
			m.fail("a spare has outlived a tick")
		case m.st.conns.surplus(m.limit) > 0:
			m.fail("a spare is kept above the limit")
		}
	}
}
