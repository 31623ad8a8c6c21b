package fleetsummary

import (
	"strings"
	"testing"
	"time"
)

func TestPausedClientsAreCountedOnce(t *testing.T) {
	t.Parallel()
	pause := func(node, waiting string) row {
		return row{"node": node, "kind": "application", "name": "Orders", "waiting": waiting}
	}
	s := Summarize(Responses{
		Buckets: []row{
			{"node": "new", "bucket": "b", "status": "ok", "waiting": "2", "paused_waiting": "2", "oldest_wait_ms": "9000"},
			{"node": "routeless", "bucket": "b", "status": "ok", "waiting": "0"}, // logins without a route count only in SHOW PAUSES
		},
		Pauses: []row{pause("new", "2"), pause("routeless", "3")},
	}, time.Time{})
	if s.Waiting != 5 || s.Nodes[0].Waiting != 2 || s.Nodes[1].Waiting != 3 || len(s.Problems) != 1 {
		t.Errorf("%d clients wait on %+v, with the problems %q", s.Waiting, s.Nodes, s.ProblemTexts())
	}
}

func TestPauseWithoutClientsSaysSo(t *testing.T) {
	t.Parallel()
	for clients, want := range map[string]bool{"0": true, "1": false} {
		s := Summarize(Responses{Pauses: []row{
			{"node": "a", "kind": "user", "name": "ap", "clients": "0"}, {"node": "b", "kind": "user", "name": "ap", "clients": clients},
		}}, time.Time{})
		if texts := s.ProblemTexts(); len(texts) != 1 || strings.Contains(texts[0], "no connected client matches") != want {
			t.Errorf("with %q clients on the second node: %q", clients, texts)
		}
	}
}
