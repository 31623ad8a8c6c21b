package web_test

import (
	"context"
	"database/sql"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func startPooledNode(t *testing.T, limit int) *nodetest.Node {
	t.Helper()
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}}), limit, "app1", "app2"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
	return nodetest.Start(t, c)
}

// runUntilTheEnd starts a batch on each connection, and cancels it when end is called or the test ends.
func runUntilTheEnd(t *testing.T, batch string, conns ...*sql.Conn) (end func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	end = func() { cancel(); running.Wait() }
	t.Cleanup(end)
	for _, c := range conns {
		running.Go(func() { _, _ = c.ExecContext(ctx, batch) }) // ends with the cancellation
	}
	return end
}

func TestForgottenPauseReachesTheMetricButNotReadiness(t *testing.T) {
	t.Parallel()
	n := startPooledNode(t, 2)
	console := n.Console(t, configs.RoleAdmin)
	for _, pause := range []string{"PAUSE DATABASE app1", "PAUSE b1", "DISABLE b1"} {
		nodetest.Rows(t, console, pause)
		var s fleetsummary.Snapshot
		nodetest.Eventually(t, pause+" is a problem", func() bool {
			_, s = summaries(t, n)
			metric, _ := n.Metric(t, `proxy_problems{kind="pause"}`)
			return metric == 1 && len(s.Problems) == 1 && s.Nodes[0].Status == "degraded"
		})
		if code, body := n.Get(t, "health", "/health/ready"); code != http.StatusOK {
			t.Errorf("/health/ready after %s: %d %s", pause, code, body)
		}
		_, command, _ := strings.Cut(s.Problems[0].Remedy, "run ")
		nodetest.Rows(t, console, command)
		nodetest.Eventually(t, command+" ends the problem", func() bool {
			_, s = summaries(t, n)
			metric, _ := n.Metric(t, `proxy_problems{kind="pause"}`)
			return metric == 0 && s.OK()
		})
	}
}

func TestBlockerComesBeforeAnOlderReport(t *testing.T) {
	t.Parallel()
	n := startPooledNode(t, 3)
	report, blocker, first, second := n.Conn(t, "app2"), n.Conn(t, "app1", "app name", "SSMS"), n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, blocker, "CREATE TABLE t (v int) INSERT t VALUES (1) SELECT 1")
	runUntilTheEnd(t, "WAITFOR DELAY '01:00:00'", report)
	nodetest.Eventually(t, "the report runs", func() bool { return n.InUse() > 0 })
	spid := nodetest.One[int64](t, blocker, "BEGIN TRAN UPDATE t SET v = 2 SELECT SESSION_ID()")
	runUntilTheEnd(t, "UPDATE t SET v = v + 1", first, second)
	var s fleetsummary.Snapshot
	nodetest.Eventually(t, "the blocker is named", func() bool {
		_, s = summaries(t, n)
		return len(s.Holders) == 1 && s.Holders[0].LikelyBlocker && s.Holders[0].Candidates == 1 && s.Holders[0].SPID == spid && len(s.Advice) == 0
	})
	t.Run("the page", func(t *testing.T) {
		b := startChromium(t)
		b.open("http://" + configs.RoleAdmin + ":" + url.QueryEscape(nodetest.Password) + "@" + n.Addr("health").String() + "/")
		b.awaitValue(`document.querySelector("#blockers td")?.closest("tr").innerText.includes("SSMS")`, "true")
		b.awaitText("blockers", "likely blocker (a guess)")
		b.awaitValue(`document.querySelector("#blockers .danger") === null`, "true")
	})
	if h := s.Holders[0]; h.Confirmed || h.KillCommand != "" {
		t.Errorf("a guess has a KILL: %+v", h)
	}
	_, query, _ := strings.Cut(s.Holders[0].Warning, "on the server: ")
	server := &net.TCPAddr{IP: net.ParseIP(n.Config.Buckets[0].Host), Port: n.Config.Buckets[0].Port}
	if head := nodetest.One[int64](t, nodetest.Conn(t, nodetest.DSN(server, "app1")), query); head != spid {
		t.Errorf("%s returns %d, want %d", query, head, spid)
	}
}

func TestPageKillsAConfirmedBlocker(t *testing.T) {
	t.Parallel()
	b := startChromium(t)
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 3, "app1"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
	c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
	c.Pool.InspectTransactions = true
	n := nodetest.Start(t, c)
	blocker, first, second := n.Conn(t, "app1", "workstation id", "<b>till</b>"), n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, blocker, "CREATE TABLE t (v int) BEGIN TRAN INSERT t VALUES (1) SELECT 1")
	runUntilTheEnd(t, "INSERT t VALUES (2)", first, second)
	b.open("http://" + configs.RoleAdmin + ":" + url.QueryEscape(nodetest.Password) + "@" + n.Addr("health").String() + "/")
	b.awaitText("blockers", "head blocker")
	b.awaitText("blockers", "<b>till</b>")
	b.awaitValue(`(document.querySelector("#blockers .danger")?.click(), document.getElementById("kill").open)`, "true")
	b.awaitValue(`(document.getElementById("kill-confirm").click(), true)`, "true")
	b.awaitText("notice", "was killed")
}

func TestWriterComesBeforeAnIdleReader(t *testing.T) {
	t.Parallel()
	n := startPooledNode(t, 4)
	early, late, writer := n.Conn(t, "app1", "app name", "payroll"), n.Conn(t, "app1"), n.Conn(t, "app1", "app name", "billing")
	first, second := n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, early, "CREATE TABLE t (v int) BEGIN TRAN INSERT t VALUES (1) SELECT 1")
	nodetest.One[int](t, early, "COMMIT BEGIN TRAN SELECT 1")
	nodetest.One[int](t, writer, "BEGIN TRAN UPDATE t SET v = 2 SELECT 1")
	nodetest.One[int](t, writer, "SELECT 1")
	nodetest.One[int](t, late, "BEGIN TRAN SELECT 1")
	runUntilTheEnd(t, "UPDATE t SET v = v + 1", first, second)
	var s fleetsummary.Snapshot
	nodetest.Eventually(t, "there are three candidates", func() bool {
		_, s = summaries(t, n)
		return len(s.Holders) == 1 && s.Holders[0].Candidates == 3
	})
	if h := s.Holders[0]; h.App != "billing" || !h.MayHaveWritten || h.OtherCandidates[0].MayHaveWritten || h.OtherCandidates[1].MayHaveWritten {
		t.Errorf("%+v", h)
	}
	t.Run("the page", func(t *testing.T) {
		b := startChromium(t)
		b.open("http://" + configs.RoleAdmin + ":" + url.QueryEscape(nodetest.Password) + "@" + n.Addr("health").String() + "/")
		b.awaitValue(`document.querySelector("#blockers td")?.closest("tr").innerText.includes("billing")`, "true")
		b.awaitText("blockers", "other candidate")
		b.awaitText("blockers-note", "blocking_session_id")
	})
}

func TestNoisyTenantGetsAdvice(t *testing.T) {
	t.Parallel()
	n := startPooledNode(t, 2)
	nodetest.One[int](t, n.Conn(t, "app2"), "SELECT 1")
	runUntilTheEnd(t, "WAITFOR DELAY '01:00:00'", n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1"), n.Conn(t, "app1"))
	nodetest.Eventually(t, "fair queuing is recommended", func() bool {
		_, s := summaries(t, n)
		return strings.Contains(strings.Join(s.AdviceTexts(), ""), `database "app1" has 4 of the 4 running and queued requests. Enable fair queuing`)
	})
}
