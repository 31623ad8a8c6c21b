package status

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/workload"
)

func TestStallIsNamed(t *testing.T) {
	running := func(text string, served time.Duration) session.Doing {
		return session.Doing{Pool: true, Live: workload.Live{Shape: &workload.Shape{Text: text}, Running: true, Served: served}}
	}
	holder := session.Doing{Pool: true, Idle: true, InTx: true}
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
		why, _ := s.explain([]workload.Who{holder.Who})
		if got, _, _ := strings.Cut(why, ":"); got != tc.want {
			t.Errorf("case %d: %q, want %q", i, why, tc.want)
		}
	}
}
