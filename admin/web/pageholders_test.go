package web_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

const holderRows = "#holding tbody tr"

func TestPageListsAllHoldersOfAFullPool(t *testing.T) {
	b := startChromium(t)
	f := nodetest.NewFleet(t, 20)
	f.Hold, f.Loan, f.Heartbeat = 3*time.Minute, time.Minute, time.Second // a browser can stall a small machine
	for _, name := range nodetest.Names(2) {
		c := f.Config(name)
		c.Gossip.Preset, c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.GossipLAN, configs.PoolingTransaction, time.Hour
		f.Start(c)
	}
	f.AwaitGrants()
	first, second := f.Nodes[0], f.Nodes[1]
	waiters := connectFrom(t, first, 60, "orders", "DESK", "SELECT 1")
	connectFrom(t, first, 6, "billing", "OFFICE", "EXEC sp_getapplock 'a', 'Shared', 'Session' SELECT 1")
	connectFrom(t, second, 14, "till", "TILL", pinCursor)
	runUntilTheEnd(t, "SELECT 2", waiters...)

	b.openPage(first)
	b.awaitCount(holderRows, 20)
	for _, text := range []string{"20 of 20 in use, 60 waiting", "14 pinned: cursor", "6 pinned: app_lock", "TILL-14", "OFFICE-1", "node-2", "till sa"} {
		b.awaitText("holding", text)
	}

	b.awaitText("status", "1 bucket with a queue")
	b.awaitValue(`document.querySelector("#buckets .pill").textContent`, "ok")

	b.awaitText("waiting", "48 more clients not shown")
	b.awaitText("waiting", "DESK-")
	b.enter("#waiting button", "Show all")
	b.awaitCount("#list tbody tr", 60)
	b.enter("#list button", "Close")

	b.awaitText("pins", "8 more pins not shown")
	b.awaitText("pins", "OFFICE-1")
	b.enter("#pins button", "Show all")
	b.awaitText("list", "TILL-14")
	b.awaitCount("#list tbody tr", 20)
	b.enter("#list button", "Close")

	b.enter("#buckets .expand", "bucket-001")
	b.enter("#buckets button", "List clients")
	b.awaitText("search-note", "64 of 80 clients")
	b.enter("#search-note button", "Show all")
	b.awaitCount("#found tbody tr", 80)

	// A client's ID leads to its details, also on another node.
	b.enter(holderRows+":last-child button.num", "")
	b.awaitText("list", "on node-2")
	b.awaitText("list-rows", "TILL-14")
	b.awaitValue("location.search", "")
	b.expectNoComplaints()
}

func TestPageListsFullBucketsFirst(t *testing.T) {
	b := startChromium(t)
	server := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config()
	c.Proxy.Pooling = configs.PoolingSession
	for id, limit := range map[string]int{"archive": 150, "busy": 3, "calm": 2, "dormant": 50, "small": 4} {
		c.Buckets = append(c.Buckets, nodetest.Bucket(id, server, limit))
		c.Routes = append(c.Routes, configs.Route{AppName: id, Bucket: id})
	}
	n := nodetest.Start(t, c)
	connectFrom(t, n, 102, "archive", "OLD", "SELECT 1")
	for id, clients := range map[string]int{"busy": 2, "calm": 1, "dormant": 1, "small": 4} {
		connectFrom(t, n, clients, id, "NEW", "SELECT 1")
	}
	const listed = `[...document.querySelectorAll("#holding section")].map((e) => e.dataset.key).join()`
	b.openPage(n)
	b.awaitValue(listed, "small,archive,busy")
	b.awaitValue("dayBucket.value", "small")
	b.awaitText("holding", "Not shown: 2 connections in use in 2 other buckets: calm, dormant")

	b.awaitText("holding", "102 session pooling")
	b.awaitText("holding", "97 more connections not shown")
	b.enter("#holding button", "Show all")
	b.awaitValue(listed, "archive")
	b.awaitCount(holderRows, 102)

	b.choose("holders-bucket", "")
	b.enter("#holding .more button", "calm")
	b.awaitValue(listed, "calm")
	b.awaitCount(holderRows, 1)

	b.typeInto("bucket-filter", "dorm")
	b.awaitValue(listed, "dormant")
	b.awaitText("holding", "NEW-1")
	b.expectNoComplaints()
}

func TestPageNamesTheBlockerOfSluiceStatus(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 20)
	blocked := connectFrom(t, n, 8, "orders", "DESK", "SELECT 1")
	nodetest.One[int](t, blocked[0], "CREATE TABLE t (v int) INSERT t VALUES (1) SELECT 1")
	connectFrom(t, n, 14, "till", "TILL", pinCursor)
	connectFrom(t, n, 1, "SSMS", "DBA", "BEGIN TRAN UPDATE t SET v = 2 SELECT 1")
	runUntilTheEnd(t, "UPDATE t SET v = v + 1", blocked...)
	client, err := adminclient.New(adminclient.Options{Address: n.Addr("health").String()})
	if err != nil {
		t.Fatal(err)
	}
	var s admincmd.Snapshot
	nodetest.Eventually(t, "sluice status names the blocker", func() bool {
		s, err = admincmd.CollectStatus(t.Context(), client)
		return err == nil && len(s.Holders) == 1 && s.Holders[0].LikelyBlocker && s.Holders[0].Host == "DBA-1"
	})
	b.openPage(n)
	b.awaitText("blockers", "likely blocker")
	b.awaitValue(`document.querySelector("#blockers [data-name=client]").innerText`, fmt.Sprint(s.Holders[0].Client))
	b.awaitText("holding", "5 running a request")
	b.awaitText("holding", "DESK-")
}

func TestPageSaysHeldLongestOnlyOfTheOldest(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 4)
	waiters := connectFrom(t, n, 2, "orders", "DESK", "SELECT 1")
	nodetest.One[int](t, waiters[0], "CREATE TABLE t (v int) SELECT 1")
	connectFrom(t, n, 3, "till", "TILL", pinCursor)
	b.openPage(n)
	b.awaitCount(`#holding [data-name="idle for"]:not(:empty)`, 3) // the pins are clearly older than the transaction
	newest := connectFrom(t, n, 1, "SSMS", "DBA", "BEGIN TRAN INSERT t VALUES (1) SELECT 1")[0]
	runUntilTheEnd(t, "SELECT 2", waiters...)
	b.awaitText("blockers", "DBA-1")
	if text := b.text("#blockers-part"); !strings.HasPrefix(text, "Examine first") || strings.Contains(strings.ToLower(text), "held longest") {
		t.Error(text)
	}
	nodetest.One[int](t, newest, "COMMIT "+pinCursor)
	b.awaitText("blockers", "TILL-1")
	b.awaitText("blockers-title", "Held longest")
}

func TestPageWarnsOfUnchangeableProgramsOnlyInANearlyFullPool(t *testing.T) {
	b := startChromium(t)
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 10, "app1"))
	c.Proxy.Pooling, c.Routes = configs.PoolingTransaction, []configs.Route{{IgnoresErrors: new(true)}}
	n := nodetest.Start(t, c)
	const edit = "BEGIN TRAN IF 1 = 0 DELETE t SELECT 1"
	connectFrom(t, n, 1, "setup", "DBA", "CREATE TABLE t (v int) SELECT 1")
	connectFrom(t, n, 6, "clinic", "DESK", edit)
	b.openPage(n)
	b.awaitValue(`document.querySelector('#pooling [data-name="idle holders"]')?.innerText`, "6")
	b.awaitText("pooling", "Allow for open edits")
	b.awaitValue(`document.getElementById("status").innerText`, "ok")
	b.awaitCount("#advice p, #problems p, .pill.warn, .tile.hot", 0)

	connectFrom(t, n, 2, "clinic", "LAB", edit)
	b.awaitText("advice", "idle clients keep 8 of 10")
	if text := strings.ToLower(b.text("#advice") + b.text("#pooling")); strings.Contains(text, "sooner") || strings.Contains(text, "idle_transaction_timeout") {
		t.Error(text)
	}
}
