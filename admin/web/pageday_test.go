package web_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/sandbox"
)

// showDay makes the page draw the given history of bucket b1.
func (b *chromium) showDay(f *frontend, day history.Chart) {
	b.t.Helper()
	f.answer("/debug/history", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(day) // the browser may have left
	})
	b.choose("day-bucket", "b1")
}

// awaitDay waits until the chart of the day has a text. It reloads the chart more often than the page would.
func (b *chromium) awaitDay(text string) {
	b.t.Helper()
	const reloadAndRead = `if (!(Date.now() - window.dayLoadedAt < 300)) { window.dayLoadedAt = Infinity; loadDay().finally(() => { window.dayLoadedAt = Date.now() }) }
		document.getElementById("day").innerText`
	b.awaitText("live", "live, ")
	b.awaitResult(reloadAndRead, fmt.Sprintf("the day shows %q", text), func(got string) bool { return strings.Contains(got, text) })
}

// startNodeWith starts a node with one bucket, b1, in transaction pooling.
func startNodeWith(t *testing.T, limit int, change func(*configs.Config)) (*sandbox.Server, *nodetest.Node) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.ConsoleConfig(nodetest.Bucket("b1", s, limit, "app1"))
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, time.Hour
	change(c)
	return s, nodetest.Start(t, c)
}

func TestPageDrawsAWaveUpToTheLimit(t *testing.T) {
	b := startChromium(t)
	_, n := startNodeWith(t, 4, func(c *configs.Config) {
		c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
		c.Pool.InspectTransactions = true
	})
	clients := connectFrom(t, n, 6, "orders", "DESK", "SELECT 1")
	endWave := runUntilTheEnd(t, "WAITFOR DELAY '01:00'", clients...)
	b.openPage(n)
	b.awaitDay("4 of 4 connections (3 running a request, 1 reserved or used by Sluice)")
	b.awaitCount("#day .caption .hot", 1)
	endWave()

	// The wave has ended, and both charts keep its peak.
	b.awaitText("tiles", "0\nwaiting")
	b.awaitDay("4 of 4 connections (")
	b.awaitValue(`{ const top = (path) => document.querySelector(path).getBBox().y; top("#day path.own") === top("#day path.limit") }`, "true")
	b.awaitText("charts", "waiting\n0\npeak 3")
	b.awaitDay("connections at the busiest moment of each 10 seconds")
	b.expectNoComplaints()
}

func TestPageGivesAWaitOneLength(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 1)
	waiter := connectFrom(t, n, 1, "orders", "DESK", "SELECT 1")
	connectFrom(t, n, 1, "till", "TILL", pinCursor)
	endWait := runUntilTheEnd(t, "SELECT 2", waiter...)
	b.openPage(n)
	b.awaitCount("#wait-chart.hot", 1)
	endWait()
	b.awaitValue(`document.querySelector("#wait-chart b").textContent`, "0 ms")
	peak := strings.TrimPrefix(b.text("#wait-chart .figures span"), "peak ")
	b.awaitDay("longest wait: " + peak + " at ")
	b.awaitValue("time(119950)", "2 min 0 s") // the last sample before a timeout of 120 s
}

func TestPageDrawsTheHoldersThatItLists(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 20)
	connectFrom(t, n, 1, "setup", "DBA", "CREATE TABLE t (v int) SELECT 1")
	connectFrom(t, n, 4, "billing", "OFFICE", pinCursor)
	connectFrom(t, n, 2, "clinic", "DESK", "BEGIN TRAN IF 1 = 0 DELETE t SELECT 1")
	// This pin would give way to a waiting request, so its client connects last.
	connectFrom(t, n, 1, "till", "TILL", "CREATE TABLE #items (id int) INSERT #items VALUES (1) SELECT 1")
	b.openPage(n)
	b.awaitText("holding", "4 pinned: cursor")
	b.awaitText("holding", "1 pinned: temp_table")
	b.awaitText("holding", "2 idle in a transaction")
	b.awaitDay("(5 pinned, 2 idle in a transaction")
	b.awaitDay("pinned: a client has state on it")
	b.awaitDay("idle in a transaction: such as an open edit")
	b.expectNoComplaints()
}

func TestPageDrawsDedicatedConnectionsAsSessionPooling(t *testing.T) {
	b := startChromium(t)
	for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingObserve} {
		_, n := startNodeWith(t, 8, func(c *configs.Config) { c.Proxy.Pooling = mode })
		connectFrom(t, n, 1, "clinic", "DESK", "BEGIN TRAN SELECT 1")
		runUntilTheEnd(t, "WAITFOR DELAY '01:00'", connectFrom(t, n, 2, "reports", "OFFICE", "SELECT 1")...)
		b.openPage(n)
		b.awaitValue(`document.querySelector("#buckets [data-name=pooling]")?.textContent`, string(mode))
		b.awaitText("holding", "3 session pooling")
		b.awaitDay("connections (3 session pooling")
	}
}

func TestPageSaysWhereTheHistoryBegins(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	b.openPage(n)
	b.awaitDay("No history of " + n.Status().Name() + " before ")
	b.awaitDay("when the node started or the bucket was added. A restart discards a node's history")
}

func TestPageStacksTheDayUnderTheLimit(t *testing.T) {
	b := startChromium(t)
	f := b.openThroughFrontend(startPooledNode(t, 5))
	day := history.Chart{Bucket: "b1", StepSeconds: 300, Points: []history.Point{}}
	b.showDay(f, day)
	b.awaitText("day", "Nothing has been measured yet")

	day.Missing = []history.Missing{{Node: "node-9", Error: "timeout"}}
	day.Points = []history.Point{
		{InUse: &history.Use{Pins: 20, Transactions: 10, Running: 10}, MeanInUse: 31.5, Limit: 50, LongestWait: 0.2, State: history.StateMeasured},
		{Limit: 50, LongestWait: 99, State: history.StateObserved},
		{InUse: &history.Use{Pins: 10}, IsEstimated: true, Limit: 50, LongestWait: 4.5, State: history.StateMeasured},
	}
	start := time.Date(2026, time.March, 17, 12, 0, 0, 0, time.Local)
	for i := range day.Points {
		day.Points[i].Time = start.Add(time.Duration(i*day.StepSeconds) * time.Second)
	}
	day.IsUpgrading = true
	day.Starts = []history.NodeStart{{Node: "node-2", Start: history.Start{At: start, IsReset: true}}}
	b.showDay(f, day)
	for _, text := range []string{
		"40 of 50 connections (20 pinned, 10 idle in a transaction, 10 running a request), average 31.5, longest wait 200 ms", "longest wait: 4.5 s at ",
		"No answer from node-9", "each 5 minutes", "No history of node-2 before ", "sluice report --reset", "Some figures are estimated", "a previous process",
	} {
		b.awaitText("day", text)
	}
	b.awaitValue(`[...document.querySelectorAll("#day .axis span")].filter((e) => e.textContent.includes("17")).length`, "5") // the date
	// drawnAt returns the topmost area at a step and a number of connections, which it measures against the limit's line.
	b.eval(`var drawnAt = (step, n) => {
		const point = new DOMPoint(step + 0.5, 100 - (100 - document.querySelector("#day path.limit").getBBox().y) * n / 50);
		return [...document.querySelectorAll("#day .connections path:not(.limit, .mean)")].findLast((p) => p.isPointInFill(point))?.getAttribute("class") ?? "nothing";
	}`)
	for at, want := range map[[2]int]string{
		{0, 19}: "pinned", {0, 21}: "idle_in_transaction", {0, 31}: "running", {0, 41}: "nothing", {1, 5}: "gap", {2, 9}: "pinned", {2, 11}: "nothing",
	} {
		b.awaitValue(fmt.Sprintf("drawnAt(%d, %d)", at[0], at[1]), want)
	}
	b.eval(`{ const plot = document.querySelector("#day svg"), box = plot.getBoundingClientRect();
		plot.dispatchEvent(new PointerEvent("pointerdown", {bubbles: true, clientX: box.left + box.width / 2})) }`)
	b.awaitText("day", ": observe mode")
	b.expectNoComplaints()
}
