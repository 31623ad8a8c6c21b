package report

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/observation/readiness"
)

// quietPrograms has clients of which no notable behavior was seen.
func quietPrograms() Observation {
	o := observation("b1", 40, 4)
	o.SearchedCode = true
	o.Programs = readiness.Programs{Clients: 40, Requests: 5000, Transactions: readiness.Transactions{Count: 900}, Processes: readiness.Processes{Count: 40}}
	return o
}

func partOf(version int, o Observation) Part {
	return Part{Version: version, Node: "node", Buckets: []Observation{o}}
}

func TestNotSeenIsNotNo(t *testing.T) {
	for name, tc := range map[string]struct {
		others []Part
		want   Evidence
		text   string
	}{
		"one node":     {nil, NotSeen, "5000 requests of 40 clients in 48h"},
		"missing node": {[]Part{{Error: "unreachable"}}, Unknown, "Some nodes are not included"},
	} {
		r := Build(append(tc.others, partOf(PartVersion, quietPrograms())), now)
		for _, h := range r.Buckets[0].Hints[1:] {
			if h.Evidence != tc.want || !strings.Contains(h.Text, "Not seen in ") {
				t.Errorf("%s: %+v", name, h)
			}
		}
		if !strings.Contains(r.Verdict+r.Buckets[0].Observed, tc.text) || !strings.HasSuffix(r.Configuration, "pooling: transaction\n") {
			t.Errorf("%s:\n%s", name, r.Text())
		}
	}
}

func TestReserveIsOnlyRaised(t *testing.T) {
	for _, tc := range []struct {
		reserve, limit int
		key, firstStep string
	}{
		{0, 100, "reserve_connections: 4", "Add these keys"},
		{2, 100, "reserve_connections: 4", "Add these keys"},
		{6, 100, "", "Add these keys"},
		{0, 80, "", `raise max_connections to 84 for "b1"`},
	} {
		o := quietPrograms()
		o.Programs.Processes.SecondConnection = 1
		o.Reserve, o.MaxConnections = tc.reserve, tc.limit
		r := Build([]Part{partOf(PartVersion, o), partOf(PartVersion, o)}, now)
		_, keys, _ := strings.Cut(r.Configuration, "pooling: transaction")
		keys, _, _ = strings.Cut(keys, "#")
		if strings.TrimSpace(keys) != tc.key || !strings.Contains(r.Steps[0].Text, tc.firstStep) {
			t.Errorf("%+v:\n%s", tc, r.Text())
		}
	}
}

func TestEstimateIncludesTheAdvisedReserve(t *testing.T) {
	estimate := func(reserve int) int {
		o := quietPrograms()
		o.Programs.Processes.SecondConnection = 1
		o.Reserve = reserve
		return Build([]Part{partOf(PartVersion, o), partOf(PartVersion, o)}, now).Buckets[0].RecommendedConnections
	}
	if before, after := estimate(0), estimate(4); before != after {
		t.Errorf("the estimate is %d before the reserve is set, and %d after", before, after)
	}
}

func TestInspectionFollowsVerify(t *testing.T) {
	for _, on := range []bool{false, true} {
		o := observation("b1", 40, 40)
		o.InspectTransactions = on
		o.IdleHolders = 4
		o.Programs = readiness.Programs{Clients: 40, InspectionSaves: 36, InspectionSavesP99: 36, Transactions: readiness.Transactions{OpenAfterRead: 40, Unproven: 40}}
		r := build(o)
		b := r.Buckets[0]
		if b.Status != Ready || b.Needed != 40 || b.RecommendedConnections != 41 || b.InspectedConnections != 6 || strings.Contains(r.Configuration, "inspect") ||
			strings.Contains(r.Steps[0].Text, "sluice verify") == on || strings.Contains(r.Verdict, "sluice verify") == on {
			t.Errorf("inspection %v:\n%s", on, r.Text())
		}
	}
}

func TestTextBeginsWithAVerdictAndEndsWithAStep(t *testing.T) {
	limited := func(limit int) Observation {
		o := measurement("b1")
		o.MaxConnections = limit
		return o
	}
	switching := quietPrograms()
	switching.Pooling = "transaction"
	for want, r := range map[string]Report{
		"Ready for transaction pooling in 1 of 2 buckets.": build(quietPrograms(), measurement("b2")),

		"Restart the observed programs.": build(switching),
		"Lower max_connections.":         build(limited(100)),
		"Keep max_connections.":          build(limited(12)),
		"Requests wait":                  build(limited(5)),
		"Keep session pooling.":          build(observation("b1", 40, 40)),
		"Too little data.":               build(Observation{Pooling: "observe"}),
		"Observe mode is off.":           build(Observation{Pooling: "session"}),
		"No node has answered":           Build([]Part{{Error: "unreachable"}}, now),
	} {
		if !strings.HasPrefix(r.Text(), "Verdict: "+want) || (r.Next == "") == (len(r.Steps) == 0) {
			t.Errorf("want %q:\n%s", want, r.Text())
		}
	}
}

func TestDriverNameStaysText(t *testing.T) {
	o := quietPrograms()
	o.Programs.Drivers = []readiness.DriverUse{{Driver: readiness.Driver{Name: "x\x1b[2J\n%d"}, Clients: 40}}
	o.Apps = append(o.Apps, readiness.App{Name: "desk", Programs: o.Programs})
	r := build(o)
	if text := r.Text(); strings.Count(text, `x\x1b[2J\n%d`) != 2 {
		t.Errorf("%q", text)
	}
}
