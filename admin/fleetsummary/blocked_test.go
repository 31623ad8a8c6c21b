package fleetsummary

import (
	"maps"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

func TestPoolThatDoesNotMoveIsAProblemWithoutAQueue(t *testing.T) {
	running := func(ms string) row { return row{"phase": "busy", "held_ms": ms, "running_ms": ms} }
	var (
		brief, slow, overdue = running("2000"), running("6000"), running("31000")
		edit                 = row{"phase": "idle", "held_ms": "40000", "idle_ms": "40000", "in_transaction": "true"}
		pin                  = row{"phase": "idle", "held_ms": "40000", "idle_ms": "40000", "pins": "cursor"}
		reserved             = row{"state": "idle", "reason": status.ReasonReserved}
	)
	for name, tc := range map[string]struct {
		rows                []row
		limit, queueTimeout string
		want                string
	}{
		"behind an edit":             {[]row{edit, slow, slow, slow}, "4", "0", statusBlocked},
		"beside inspection":          {[]row{edit, slow, slow, slow, reserved}, "5", "0", statusBlocked},
		"with a reserve":             {[]row{edit, slow, slow, slow}, "5", "1", statusBlocked},
		"behind an outside session":  {[]row{pin, overdue, overdue, overdue}, "4", "0", statusStalled},
		"with room":                  {[]row{edit, overdue, overdue, overdue}, "5", "0", ok},
		"briefly":                    {[]row{edit, brief, brief, brief}, "4", "0", ok},
		"while other requests end":   {[]row{edit, overdue, overdue, running("20")}, "4", "0", ok},
		"slow queries":               {[]row{pin, slow, slow, slow}, "4", "0", ok},
		"one long query among edits": {[]row{edit, edit, edit, overdue}, "4", "0", ok},
	} {
		a := Responses{
			Buckets:  []row{{"node": "n", "bucket": "b", "status": ok, "in_use": "4", "limit": tc.limit}},
			Outcomes: []row{{"node": "n", "bucket": "b", "timed_out": tc.queueTimeout, "timed_out_in_queue": tc.queueTimeout}},
		}
		for _, r := range tc.rows {
			backend := row{"bucket": "b", "state": "in use"}
			maps.Copy(backend, r)
			a.Backends = append(a.Backends, backend)
		}
		s := Summarize(a, time.Time{})
		if s.Buckets[0].Status != tc.want || s.OK() != (tc.want == ok) || (len(s.Holders) > 0) != (tc.want == statusBlocked) {
			t.Errorf("%s: %s, %q, %+v", name, s.Buckets[0].Status, s.ProblemTexts(), s.Holders)
		}
	}
}

func TestBucketIsUncheckedOnlyIfNoNodeKnowsItsServer(t *testing.T) {
	for name, tc := range map[string]struct {
		other row
		want  int64
	}{
		"another node saw it later":    {row{"status": ok, "unchecked_ms": "7000"}, 7000},
		"another node has just seen":   {row{"status": ok, "unchecked_ms": "0"}, 0},
		"release 0.20.0 is connected":  {row{"status": ok, "open": "1"}, 0},
		"release 0.20.0 is not either": {row{"status": ok, "open": "0"}, 60000},
		"another node has failed":      {row{"status": "unreachable", "unchecked_ms": "7000"}, 0},
	} {
		tc.other["node"], tc.other["bucket"] = "n2", "b"
		s := Summarize(Responses{Buckets: []row{{"node": "n1", "bucket": "b", "status": ok, "unchecked_ms": "60000"}, tc.other}}, time.Time{})
		if b := s.Buckets[0]; b.UncheckedMS != tc.want || (b.StatusLabel() == Unchecked) != (tc.want > 0) || tc.want > 0 && !s.OK() {
			t.Errorf("%s: %+v", name, b)
		}
	}
}
