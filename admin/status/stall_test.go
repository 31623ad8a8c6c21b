package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/observation/workload"
)

func TestStallIsNamed(t *testing.T) {
	running := func(text string, served time.Duration) session.Doing {
		return session.Doing{Pool: true, Live: workload.Live{Shape: &workload.Shape{Text: text}, Running: true, Served: served}}
	}
	holder := session.Doing{Pool: true, Idle: true, InTx: true, Process: 1}
	blocked, quick := running("UPDATE t SET n = ?", time.Minute), running("SELECT ?", time.Millisecond)
	listener := running("waitfor ( receive top (?) * from q), timeout ?", time.Millisecond)
	dormant, reader := holder, blocked
	dormant.ClientWait, reader.ClientWait = time.Minute, time.Minute
	for i, tc := range []struct {
		clients []session.Doing
		want    string
	}{
		{[]session.Doing{holder, blocked, blocked}, "possible pool deadlock"},
		{[]session.Doing{dormant, dormant}, "stalled"},
		{[]session.Doing{dormant, holder}, ""},
		{[]session.Doing{dormant, quick}, ""},
		{[]session.Doing{holder, reader}, "stalled"},
		{[]session.Doing{listener, listener}, "stalled"},
		{[]session.Doing{holder, blocked, quick}, ""},
		{[]session.Doing{blocked, running("WAITFOR DELAY ?", time.Minute)}, ""},
	} {
		var s stall
		for _, d := range tc.clients {
			s.add(&d)
		}
		why, _ := s.explain(circumstances{queued: []uint32{holder.Process}})
		if got, _, _ := strings.Cut(why.text, ":"); got != tc.want {
			t.Errorf("case %d: %q, want %q", i, why, tc.want)
		}
	}
}

func TestStallAdviceApplies(t *testing.T) {
	inTransaction := session.Doing{Pool: true, Idle: true, InTx: true, ClientWait: time.Minute, Process: 1}
	blocked := session.Doing{Pool: true, Held: time.Minute}
	pinned := func(reason string) session.Doing {
		d := session.Doing{Pool: true, Idle: true, ClientWait: time.Minute, Process: 1}
		d.Pins = slices.Grow(d.Pins, 1)[:1]
		d.Pins[0].Reason = reason
		return d
	}
	elsewhere := inTransaction
	elsewhere.Database = "other"
	const set, raise = "set pool.reserve_connections", "reserve_connections (now 2)"
	for name, tc := range map[string]struct {
		clients       []session.Doing
		reserve       int
		want, without string
	}{
		"a full budget":       {[]session.Doing{{Pool: true, ClientWait: time.Minute, Unbuffered: true}}, 0, "proxy.mars_memory", "idle_transaction_timeout"},
		"no reserve":          {[]session.Doing{inTransaction}, 0, set, raise},
		"a reserve":           {[]session.Doing{inTransaction}, 2, raise, set},
		"a reserve and locks": {[]session.Doing{inTransaction, blocked}, 2, raise, set},
		"a holder elsewhere":  {[]session.Doing{elsewhere, blocked}, 0, "blocking_session_id", "KILL"},
		"unread code":         {[]session.Doing{pinned(unseenCode)}, 0, "KILL one", "username"},
		"application locks":   {[]session.Doing{pinned("app_lock")}, 0, set, "SHOW PINS"},
		"temporary tables":    {[]session.Doing{pinned("temp_table"), inTransaction}, 0, "SHOW PINS", "reserve"},
	} {
		var s stall
		for _, d := range tc.clients {
			s.add(&d)
		}
		if _, help := s.explain(circumstances{queued: []uint32{1}, reserve: tc.reserve, unreadCode: codeObstacles{noConnection: true}}); !strings.Contains(help, tc.want) || strings.Contains(help, tc.without) {
			t.Errorf("%s: %s", name, help)
		}
	}
}
