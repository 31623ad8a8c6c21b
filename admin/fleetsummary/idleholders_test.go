package fleetsummary

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/admin/status"
)

func TestIdleHoldersOfAllNodes(t *testing.T) {
	const writes = "idle in a transaction: it may have written"
	holders := func(node, why, n, statement string) row {
		return row{"node": node, "bucket": "b", "why": why, "backends": "30", "longest_ms": "9000", "idle_holders": n, "statement": statement, "what_helps": "See SHOW PINS."}
	}
	overload := row{"node": "n3", "bucket": "b", "diagnosis": "overloaded", "why": "overloaded: queued requests are timing out", "what_helps": "Reduce that load."}
	queue := row{"node": "n2", "bucket": "b", "why": "idle holders: 4 of 5", "diagnosis": "idle_holders", "idle_holders": "0", "what_helps": "Commit."}
	for name, tc := range map[string]struct {
		rows []row
		want string
	}{
		"half together": {
			[]row{holders("n1", writes, "7", "EXEC a"), holders("n2", writes, "8", "EXEC b"), holders("n2", "pinned: cursor", "10", "OPEN c"), overload, queue},
			"b on n2: idle holders: idle clients keep 25 of 50 connections. The most common reason, for 15 of them: " + writes + ". Example: EXEC b. See FLEET SHOW PINS.",
		},
		"a healthy pool": {[]row{holders("n1", writes, "39", "")}, ""},
		"nearly full": {
			[]row{holders("n1", writes, "40", "")},
			"b on n1: idle holders: idle clients keep 40 of 50 connections. The most common reason, for 40 of them: " + writes + ". See FLEET SHOW PINS.",
		},
		"an overload":    {[]row{holders("n1", writes, "2", ""), overload}, "b on n3: overloaded: queued requests are timing out. Reduce that load."},
		"a node's queue": {[]row{holders("n2", writes, "4", ""), queue, overload}, "b on n2: idle holders: 4 of 5. Commit."},
	} {
		a := Responses{Pooling: tc.rows}
		for _, node := range []string{"n1", "n2", "n3"} {
			a.Buckets = append(a.Buckets, row{"node": node, "bucket": "b", "status": "ok", "limit": "50"})
		}
		s := Summarize(a, time.Time{})
		if got := strings.Join(s.AdviceTexts(), "\n"); got != tc.want || !s.OK() {
			t.Errorf("%s: %s: %s", name, s.Status, got)
		}
	}
}

func TestLockoutIsAProblem(t *testing.T) {
	pooling := func(node, holders, withheld string) row {
		return row{"node": node, "bucket": "b", "why": "pinned: cursor", "diagnosis": "pinned", "idle_holders": holders, "withheld": withheld}
	}
	for name, tc := range map[string]struct {
		rows      []row
		lockedOut bool
	}{
		"all, on two nodes":      {[]row{pooling("n1", "4", "4"), pooling("n2", "6", "6")}, true},
		"all but a reserved one": {[]row{pooling("n1", "9", "9"), pooling("n1", "0", "1")}, true},
		"all but three reserved": {[]row{pooling("n1", "7", "7"), pooling("n1", "0", "1"), pooling("n2", "0", "1"), pooling("n3", "0", "1")}, true},
		"all but one":            {[]row{pooling("n1", "9", "9")}, false},
		"all, but one gives way": {[]row{pooling("n1", "10", "9")}, false},
	} {
		s := Summarize(Responses{Pooling: tc.rows, Buckets: []row{{"node": "n1", "bucket": "b", "status": "ok", "limit": "10"}}}, time.Time{})
		if len(s.Advice) != 1 || s.OK() == tc.lockedOut || tc.lockedOut && (len(s.Problems) != 1 || s.Problems[0].Kind != "idle_holders") {
			t.Errorf("%s: %+v, %+v", name, s.Problems, s.Advice)
		}
	}
}

func TestSlowInspectionOnOneNodeChangesTheRemedy(t *testing.T) {
	for _, prefix := range []string{"", status.ReadersAreReleased} {
		a := Responses{Buckets: []row{{"node": "n1", "bucket": "b", "status": "ok", "limit": "7"}}}
		for _, r := range [][2]string{{"n1", prefix + remedy.For(remedy.IdleInTransaction)}, {"n2", status.AwaitsSlowInspection}} {
			a.Pooling = append(a.Pooling, row{"node": r[0], "bucket": "b", "why": "idle in a transaction", "idle_holders": "3", "what_helps": r[1]})
		}
		if advice := Summarize(a, time.Time{}).Advice; len(advice) != 1 || advice[0].Remedy != status.AwaitsSlowInspection {
			t.Errorf("advice: %+v", advice)
		}
	}
}
