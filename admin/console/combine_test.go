package console

import (
	"fmt"
	"slices"
	"testing"

	"sluice.internal/sluice.git/admin/status"
)

func TestEveryListIsCombinedOrDescribesTheServingProcess(t *testing.T) {
	servingOnly := []string{"nodes", "config", "version", "route", "removals", "redirects", "moves", "blockers"}
	for name := range status.Views() {
		if _, combined := combiningRules[name]; combined == slices.Contains(servingOnly, name) {
			t.Errorf("SHOW %s must be in exactly one of the two lists", name)
		}
	}
}

func TestTablesOfTwoProcessesAreCombined(t *testing.T) {
	for command, want := range map[string]string{
		"PAUSE":   "[[a 3 1 still in use] [b 0 done] [c 0 done]] 0",
		"clients": "[[a 2 done] [b 0 done] [a 1 1 still in use]] 1",
	} {
		own, theirs := status.NewTable("bucket", "open:i", "result"), status.NewTable("result", "older", "open:i", "bucket")
		own.Add("a", 2, "done")
		own.Add("b", 0, "done")
		theirs.Add("1 "+stillInUse, "", 1, "a")
		theirs.Add("done", "", 0, "c")
		got := combiningRules[command].combine(own, newReply(theirs, nil).table(), 3)
		if text := fmt.Sprint(got.Rows, got.LeftOut); text != want {
			t.Errorf("%s: %s, want %s", command, text, want)
		}
	}
}

func TestKillReportsOnlyIDsThatNoProcessHas(t *testing.T) {
	st := parsedStatement{args: []token{{text: "1"}, {text: "2"}, {text: "3"}}}
	got := combineKills(st, killedIDsTable([]string{"1"}, []string{"2", "3"}), killedIDsTable([]string{"2"}, []string{"1", "3"}))
	if got.Rows[0][0] != "2 clients killed; unknown client 3" {
		t.Error(got.Rows)
	}
}

func TestTotalsCoverBothProcesses(t *testing.T) {
	table := func(n int) status.Table {
		one := status.NewTable("bucket", "fleet_open:i", "result", "relays")
		one.Add("b1", n, fmt.Sprint("but ", n, " ", stillInUse, ": b1"), "pid 7")
		return one
	}
	for want, c := range map[string]combiningRule{
		"[[b1 1 but 13 still in use: b1 pid 7]]":  combiningRules["buckets"],
		"[[b1 13 but 13 still in use: b1 pid 7]]": combiningRules["buckets"].forStandalone(),
	} {
		if got := fmt.Sprint(c.combine(table(1), table(12), 0).Rows); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestHealthHasTheProblemsOfBothProcesses(t *testing.T) {
	health := func(state, problems, kinds, diagnosis string) status.Table {
		one := status.NewTable("status", "clients:i", "problems", "problem_kinds", "diagnosis")
		one.Add(state, 1, problems, kinds, diagnosis)
		return one
	}
	var many []string
	for i := range 35 {
		many = append(many, fmt.Sprint("conflict ", i))
	}
	manyKinds := status.JoinList(slices.Repeat([]string{"fleet"}, 30))
	fine := func() status.Table { return health("ok", "", "", "") }
	for name, c := range map[string]struct{ own, theirs, want status.Table }{
		"none": {fine(), fine(), fine()},
		"only in the previous process": {
			fine(), health("degraded", "no Redis | held", "ledger | reload", "ledger_unreachable"),
			health("ok", "no Redis | held", "ledger | reload", "ledger_unreachable"),
		},
		"in both": {
			health("degraded", "expired", "certificate", ""), health("degraded", "no Redis | expired", "ledger | certificate", "ledger_unreachable"),
			health("degraded", "expired | no Redis", "certificate | ledger", ""),
		},
		"the previous process drains": {fine(), health("draining", "the node is draining", "node", ""), fine()},
		"more than a cell lists": {
			health("degraded", status.JoinList(many), manyKinds, ""), health("ok", "held", "reload", ""),
			health("degraded", status.JoinList(append(many, "held")), manyKinds, ""),
		},
	} {
		c.want.Rows[0][1] = int64(2)
		if got := combiningRules["health"].combine(c.own, newReply(c.theirs, nil).table(), 0); !slices.Equal(got.Rows[0], c.want.Rows[0]) {
			t.Errorf("%s: got %q, want %q", name, got.Rows[0], c.want.Rows[0])
		}
	}
}
