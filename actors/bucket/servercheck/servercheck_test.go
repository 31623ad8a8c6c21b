package servercheck

import (
	"slices"
	"testing"
	"time"
)

var start = time.Unix(1_700_000_000, 0)

func at(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }

func respondedAt(second int) func() time.Time { return func() time.Time { return at(second) } }

func TestWhatMakesACheckDue(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(*Monitor)
		pool  Pool
		want  bool
	}{
		"an empty pool":               {func(*Monitor) {}, Pool{}, false},
		"the last connection is lost": {(*Monitor).ConnectionLost, Pool{}, true},
		"other connections are left":  {(*Monitor).ConnectionLost, Pool{Established: 1}, false},
		"a new address":               {(*Monitor).AddressChanged, Pool{Established: 1}, true},
	} {
		var m Monitor
		tc.event(&m)
		if got := m.Review(tc.pool, at(0)).Check; got != tc.want {
			t.Errorf("%s: a check is due: %v", name, got)
		}
		m.Reached(at(1))
		if d := m.Review(tc.pool, at(2)); d != (Decision{}) {
			t.Errorf("%s, after a handshake: %+v", name, d)
		}
	}
}

func TestLongQueryIsCheckedLessAndLess(t *testing.T) {
	var m Monitor
	var checks []int
	for second := range 200 {
		d := m.Review(Pool{Established: 1, Running: 1, Queued: 5, MayCheck: true, LastResponse: respondedAt(-1)}, at(second))
		if d.Check {
			checks = append(checks, second)
			m.Reached(at(second))
		}
		if d.Stalled {
			t.Fatalf("stalled after %d s", second)
		}
	}
	if want := []int{3, 9, 21, 45, 93, 141, 189}; !slices.Equal(checks, want) {
		t.Errorf("checks at %v, want %v", checks, want)
	}
}

func TestBusyServerIsNeverChecked(t *testing.T) {
	var m Monitor
	for second := range 60 {
		if d := m.Review(Pool{Established: 9, Running: 9, Queued: 5, LastResponse: respondedAt(second - 1)}, at(second)); d != (Decision{}) {
			t.Fatalf("after %d s: %+v", second, d)
		}
	}
}

func TestStall(t *testing.T) {
	for name, tc := range map[string]struct {
		pool Pool
		want bool
	}{
		"a full pool":         {Pool{Running: 2, Queued: 1}, true},
		"one long query":      {Pool{Running: 1, Queued: 1}, false},
		"no client waits":     {Pool{Running: 2}, false},
		"a check is possible": {Pool{Running: 2, Queued: 1, MayCheck: true}, false},
		"a check is running":  {Pool{Running: 2, Queued: 1, Connecting: true}, false},
	} {
		var m Monitor
		tc.pool.LastResponse = respondedAt(-1)
		for second := range 10 {
			if got := m.Review(tc.pool, at(second)).Stalled; got != (tc.want && second >= 5) {
				t.Errorf("%s, after %d s: stalled: %v", name, second, got)
			}
		}
	}
}

func TestResponsesAfterAFailure(t *testing.T) {
	for name, tc := range map[string]struct {
		inHandshake bool
		pool        Pool
		now         int
		want        Decision
	}{
		"no response":                 {true, Pool{MayCheck: true, LastResponse: respondedAt(-1)}, 60, Decision{Check: true}},
		"a check decides":             {true, Pool{MayCheck: true, LastResponse: respondedAt(6)}, 7, Decision{Check: true, Answering: true}},
		"an attempt decides":          {true, Pool{Connecting: true, LastResponse: respondedAt(6)}, 7, Decision{Check: true, Answering: true}},
		"a full pool, at first":       {true, Pool{LastResponse: respondedAt(1)}, 2, Decision{Check: true, Answering: true}},
		"a full pool, later":          {true, Pool{LastResponse: respondedAt(6)}, 7, Decision{Recovered: true}},
		"a failed login, no response": {false, Pool{MayCheck: true, LastResponse: respondedAt(-1)}, 60, Decision{}},
		"a failed login, a response":  {false, Pool{MayCheck: true, LastResponse: respondedAt(6)}, 7, Decision{Recovered: true}},
	} {
		var m Monitor
		m.Failed(tc.inHandshake, at(0))
		tc.pool.Established = 1
		if got := m.Review(tc.pool, at(tc.now)); got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestChecksOfADeadServerBackOff(t *testing.T) {
	var m Monitor
	m.Failed(true, at(0))
	checks, last := 0, 0
	for second := range 3600 {
		if m.Review(Pool{MayCheck: true}, at(second)).Check {
			checks, last = checks+1, second
			m.Failed(true, at(second))
		}
		if second-last > 10 {
			t.Fatalf("no check from %d s to %d s", last, second)
		}
	}
	if checks > 400 {
		t.Errorf("%d checks in an hour", checks)
	}
}

func TestOwnWorkTellsAHangFromALongQuery(t *testing.T) {
	for name, tc := range map[string]struct {
		pool      Pool
		ownFrom   int // the second from which the node's own work awaits a response
		responded int
		want      Decision
	}{
		"no evidence yet":          {Pool{Running: 1, Queued: 2}, 99, -1, Decision{Check: true, Ping: true}},
		"no client waits":          {Pool{Running: 1}, 0, -1, Decision{Check: true}},
		"own work is ignored":      {Pool{Running: 1, Queued: 2}, 15, -1, Decision{Check: true, Stalled: true}},
		"the holders are idle":     {Pool{Queued: 2}, 15, -1, Decision{Stalled: true}},
		"own work has just begun":  {Pool{Running: 1, Queued: 2}, 16, -1, Decision{Check: true}},
		"own work gets a response": {Pool{Running: 1, Queued: 2}, 0, 19, Decision{}},
		"a check is possible":      {Pool{Running: 1, Queued: 2, MayCheck: true}, 0, -1, Decision{Check: true}},
	} {
		var (
			m   Monitor
			got Decision
		)
		for second := range 21 {
			tc.pool.LastResponse = respondedAt(min(tc.responded, second))
			if second >= tc.ownFrom {
				tc.pool.Own = 1
			}
			got = m.Review(tc.pool, at(second))
		}
		if got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestOneSilentRequestStallsAPoolThatNothingCanCheck(t *testing.T) {
	for name, tc := range map[string]struct {
		queuedFrom, responded, want int // seconds
	}{
		"clients wait throughout":   {0, -1, 32},
		"clients wait only later":   {100, -1, 129},
		"pings have had a response": {0, 50, 82},
	} {
		var m Monitor
		for second := range 200 {
			p := Pool{Running: 1, LastResponse: respondedAt(min(tc.responded, second))}
			if second >= tc.queuedFrom {
				p.Queued = 2
			}
			if d := m.Review(p, at(second)); d.Stalled != (second >= tc.want) {
				t.Errorf("%s, after %d s: %+v", name, second, d)
				break
			}
		}
	}
}

func TestSilentPoolIsStalledIfAPeerWaits(t *testing.T) {
	for peerStall, want := range map[time.Duration]bool{0: false, time.Second: false, stalledAfter: true} {
		var m Monitor
		var d Decision
		for second := range 10 {
			d = m.Review(Pool{Established: 2, Running: 2, LastResponse: respondedAt(0), PeerStall: func() time.Duration { return peerStall }}, at(second))
		}
		if d.Stalled != want {
			t.Errorf("a peer has waited for %v: %+v", peerStall, d)
		}
	}
}
