package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
	"sluice.internal/sluice.git/observation/workload"
)

func TestDiagnosis(t *testing.T) {
	type clients = []session.Doing
	queued := func(n int, database, app string) clients {
		live := workload.Live{Shape: &workload.Shape{Text: "SELECT ?"}, Who: workload.Who{User: "app", App: app}, Running: true}
		return slices.Repeat(clients{{Live: live, Database: database, Pool: true}}, n)
	}
	running := func(n int, database, app string, served time.Duration) clients {
		all := queued(n, database, app)
		for i := range all {
			all[i].Has, all[i].Served = true, served
		}
		return all
	}
	holder := clients{{Live: workload.Live{Who: workload.Who{User: "app", App: "SSMS"}}, Process: 1, Database: "a", Pool: true, Has: true, Idle: true, InTx: true, ClientWait: time.Minute}}
	idleSessions := slices.Repeat(clients{{Has: true, Idle: true, ClientWait: time.Minute}}, 3)
	flood := slices.Concat(running(5, "a", "shop", 3*time.Second), queued(20, "a", "shop"))
	queue := circumstances{hasQueue: true, oldestWait: time.Second, fairness: configs.TenantOff, queued: []uint32{2}}
	with := func(change func(*circumstances)) circumstances {
		c := queue
		change(&c)
		return c
	}
	quiet := circumstances{completed: []requestCounts{{}}}
	for name, tc := range map[string]struct {
		clients   clients
		in        circumstances
		why, help string
	}{
		"a noisy database":    {slices.Concat(flood, queued(1, "b", "shop")), queue, `noisy tenant: database "a" has 25 of the 26`, "fairness.tenant: database"},
		"a noisy application": {slices.Concat(flood, queued(1, "a", "web")), queue, `noisy tenant: application "shop"`, "fairness.tenant: application"},
		"an idle neighbor":    {flood, with(func(c *circumstances) { c.tenants = []tenantstats.Tenant{{Database: "b"}} }), "noisy tenant", "fair queuing"},
		"nothing completes": {flood, with(func(c *circumstances) {
			c.tenants, c.completed = []tenantstats.Tenant{{Database: "b"}}, quiet.completed
		}), "slow responses", "blocking"},
		"a single tenant":         {flood, queue, "", ""},
		"an overload":             {flood, with(func(c *circumstances) { c.overloaded = true }), "overloaded: queued requests are timing out", "max_connections"},
		"a slow overload":         {flood, with(func(c *circumstances) { c.overloaded, c.completed = true, quiet.completed }), "slow responses: 5 of 5 recent requests took 1s or more on the server; queued requests are timing out", "blocking"},
		"a short queue":           {slices.Concat(flood, queued(1, "b", "shop")), with(func(c *circumstances) { c.oldestWait = 0 }), "", ""},
		"two equal tenants":       {slices.Concat(flood, queued(25, "b", "web")), queue, "", ""},
		"fair queuing is on":      {slices.Concat(flood, queued(1, "b", "shop")), with(func(c *circumstances) { c.fairness = configs.TenantDatabase }), "noisy", "lower fairness.max_connections"},
		"everyone is slow":        {slices.Concat(flood, running(1, "b", "web", time.Minute)), with(func(c *circumstances) { c.completed = quiet.completed }), "slow responses: 6 of 6", "SQL Server"},
		"noisy, or a slow server": {slices.Concat(flood, queued(1, "b", "web")), with(func(c *circumstances) { c.completed = quiet.completed }), "noisy", "check SQL Server"},
		"slow without a queue":    {nil, circumstances{completed: []requestCounts{{5, 4}, {9000, 4}}}, "slow responses: 4 of 5", "SQL Server"},
		"one report":              {running(1, "a", "report", time.Hour), quiet, "", ""},
		"reports among others":    {running(4, "a", "report", time.Hour), circumstances{completed: []requestCounts{{30, 1}}}, "", ""},
		"a blocker":               {slices.Concat(flood, holder, queued(1, "b", "web")), queue, "stalled: 1 idle", "idle_transaction_timeout only if the applications can reconnect"},
		"a pool deadlock":         {slices.Concat(flood, holder), with(func(c *circumstances) { c.queued = []uint32{holder[0].Process} }), "possible pool deadlock", "reserve_connections"},
		"idle sessions":           {slices.Concat(idleSessions, running(1, "a", "shop", 0)), queue, "idle sessions: 3 of 4", "transaction pooling"},
		"idle without a queue":    {idleSessions, quiet, "", ""},
		"a few idle sessions":     {slices.Concat(idleSessions, flood), queue, "", ""},
		"idle and slow":           {slices.Concat(idleSessions, idleSessions, flood), with(func(c *circumstances) { c.completed = quiet.completed }), "idle sessions|slow responses", ""},
		"idle and a blocker":      {slices.Concat(idleSessions, holder, flood[:1]), queue, "stalled|idle sessions", ""},
		"slow beside a reader":    {slices.Concat(flood, clients{{Has: true, ClientWait: time.Minute}}), quiet, "slow responses", ""},
		"a paused bucket":         {slices.Concat(holder, queued(9, "a", "shop")), quiet, "", ""},
	} {
		var l load
		for _, d := range tc.clients {
			l.add(&d)
		}
		got := l.diagnose(tc.in)
		want := strings.FieldsFunc(tc.why, func(r rune) bool { return r == '|' })
		if !slices.EqualFunc(got, want, func(c cause, why string) bool {
			return strings.HasPrefix(c.why.text, why) && strings.Contains(c.help, tc.help)
		}) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// The page's lists are short, but must not lose what explains a delay.
func TestOverviewKeepsDiagnoses(t *testing.T) {
	pooling := NewTable("backends:i", "diagnosis")
	pooling.Add(0, string(slowResponses))
	for range 120 {
		pooling.Add(30, "")
	}
	short := shortenPooling(pooling)
	if got := Rows(short); len(got) != 2*overviewRows+1 || got[len(got)-1]["diagnosis"] != string(slowResponses) || short.LeftOut != 121-len(got) {
		t.Errorf("%v, and %d more", got, short.LeftOut)
	}
}

func TestFailedUpgradeExpires(t *testing.T) {
	u := &FailedUpgrade{At: time.Unix(0, 0), Reason: "no space left"}
	if early, late := u.describe(u.At.Add(time.Hour)), u.describe(u.At.Add(failedUpgradePeriod+1)); early != "1970-01-01T00:00:00Z: no space left" || late != "" {
		t.Errorf("%q, later %q", early, late)
	}
}
