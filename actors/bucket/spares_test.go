package bucket

import (
	"fmt"
	"testing"
	"time"
)

// trafficSpares counts the spare connections of a simulated load.
type trafficSpares struct {
	ready                   map[*spare]bool
	opened, used, abandoned int // used counts only spares whose handshake was complete
	err                     error
}

func (x *traffic) openSpare(p *spare) {
	x.spares.opened++
	x.onServer(5*time.Millisecond, func() {
		x.spares.ready[p] = true
		x.carryOut(x.st.handleSpareOpened(p, x.spares.err))
	})
}

// tenantTraffic has tenants with a login each, which call at random until the given time has passed.
func tenantTraffic(t *testing.T, tenants int, gap, lasts time.Duration) *traffic {
	x := newTraffic(t, 50, 20*time.Millisecond, 2*time.Millisecond)
	var next func()
	next = func() {
		if x.now.Sub(epoch) < lasts {
			x.send(fmt.Sprint("tenant", x.rng.IntN(tenants)), "", func() {})
			x.after(x.randomDuration(gap), next)
		}
	}
	x.after(0, next)
	return x
}

func TestFrequentReplacementsFindASpare(t *testing.T) {
	t.Parallel()
	for _, gap := range []time.Duration{2400 * time.Microsecond, 20 * time.Millisecond, 400 * time.Millisecond} {
		x := tenantTraffic(t, 2500, gap, 2000*gap)
		x.run(500 * gap)
		x.spares.used = 0
		_, logins := x.run(1500 * gap)
		t.Logf("a call every %v: %d of %d logins found a complete handshake", gap, x.spares.used, logins)
		if 100*x.spares.used < 97*logins || x.spares.abandoned > 0 {
			t.Errorf("want 97%%, and none abandoned instead of %d", x.spares.abandoned)
		}
		x.run(time.Second)
		opened := x.spares.opened
		x.run(time.Minute)
		if x.spares.opened != opened || len(x.st.conns.spares) > 0 {
			t.Errorf("a quiet pool has opened %d spares, and has %d", x.spares.opened-opened, len(x.st.conns.spares))
		}
	}
}

func TestRareReplacementsMakeNoSpares(t *testing.T) {
	t.Parallel()
	x := tenantTraffic(t, 2500, 5*time.Second, time.Hour)
	x.run(20 * time.Minute)
	if x.spares.opened > 0 {
		t.Errorf("%d spares", x.spares.opened)
	}
}

func TestSparesDoNotDisplaceUsefulConnections(t *testing.T) {
	t.Parallel()
	for _, tenants := range []int{55, 80, 200} {
		logins := map[bool]int{}
		for _, enabled := range []bool{false, true} {
			x := tenantTraffic(t, tenants, 10*time.Millisecond, time.Hour)
			x.st.sparePlan.enabled = enabled
			_, logins[enabled] = x.run(30 * time.Second)
		}
		t.Logf("%d tenants: %d logins with spares, %d without", tenants, logins[true], logins[false])
		if 100*logins[true] > 102*logins[false] {
			t.Error("want at most 2% more")
		}
	}
}

func TestFailingSparesStayRare(t *testing.T) {
	t.Parallel()
	x := tenantTraffic(t, 2500, 100*time.Millisecond, time.Hour)
	x.spares.err = errUnreachable
	if _, logins := x.run(100 * time.Second); x.spares.abandoned == 0 || x.spares.abandoned > logins/abandonCost+2 {
		t.Errorf("%d handshakes were abandoned during %d logins", x.spares.abandoned, logins)
	}
}

func TestSparesAreClosed(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*state) []effect{
		"RECONNECT":   func(s *state) []effect { return s.vacate(Vacate{}, s.now) },
		"failover":    func(s *state) []effect { return s.closeRetired(s.now) },
		"new address": func(s *state) []effect { return s.recycle(s.now) },
		"no slots":    func(s *state) []effect { return s.entitle(Entitle{Version: 1}) },
		"pause":       (*state).pause,
		"shutdown":    (*state).shut,
	} {
		x := tenantTraffic(t, 2500, 10*time.Millisecond, 2*time.Second)
		x.run(3 * time.Second)
		had := len(x.st.conns.spares)
		x.carryOut(event(x.st))
		if had == 0 || x.spares.abandoned != had {
			t.Errorf("%s: %d of %d spares were closed", name, x.spares.abandoned, had)
		}
	}
}
