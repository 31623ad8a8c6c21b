package fleetsummary

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

func TestOutcomesOfAFleet(t *testing.T) {
	few := func() row { return row{"timed_out": "5", "failed_clients": "2"} }
	many := func() row { return row{"timed_out": "12", "timed_out_in_queue": "12", "failed_clients": "3"} }
	for name, tc := range map[string]struct {
		nodes []row
		want  string
	}{
		"a few clients on each node": {[]row{few(), few()}, "b on all nodes: 10 of 10 recent requests timed out or were abandoned on the server. Check"},
		"a minority":                 {[]row{few(), few(), {"completed": "10"}}, ""},
		"one node of a busy fleet":   {[]row{many(), {"completed": "900"}}, "b on n0: 12 of 12 recent requests timed out or were abandoned before they got a connection. FLEET SHOW"},
		"a silent server":            {[]row{{"unanswered": "10", "failed_clients": "3"}, {}}, "b on n0: 10 of 10 recent requests have timed out or had no response for 30s"},
	} {
		a := Responses{Outcomes: tc.nodes}
		for i, r := range tc.nodes {
			r["node"] = fmt.Sprint("n", i)
			r["bucket"] = "b"
			a.Versions = append(a.Versions, row{"node": r["node"]})
			a.Buckets = append(a.Buckets, row{"node": r["node"], "bucket": "b", "status": ok, "in_use": "1"})
		}
		s := Summarize(a, time.Time{})
		fine := tc.want == ""
		if !strings.HasPrefix(strings.Join(s.ProblemTexts(), "|"), tc.want) || s.OK() != fine || IsFine(s.Buckets[0].Status) != fine || (s.BlockedBuckets() == nil) != fine {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestMissingOutcomesAreNotOK(t *testing.T) {
	if s := Summarize(Responses{Outcomes: []row{{"node": "n", status.NodeError: "no response"}}}, time.Time{}); s.OK() {
		t.Errorf("%+v", s)
	}
}

func TestUnevenSpread(t *testing.T) {
	for clients, advised := range map[string]bool{"56 34 0": true, "9000 2000": true, "9000 3000": false, "20 0": false, "500": false, "500 500 draining": false} {
		var a Responses
		for i, count := range strings.Fields(clients) {
			node := fmt.Sprint("n", i)
			a.Versions = append(a.Versions, row{"node": node, "draining": fmt.Sprint(count == "draining")})
			a.Lists = append(a.Lists, row{"node": node, "list": "clients", "items": count})
		}
		if s := Summarize(a, time.Time{}); (len(s.Advice) == 1) != advised || advised && !s.OK() {
			t.Errorf("%s: %+v", clients, s)
		}
	}
}
