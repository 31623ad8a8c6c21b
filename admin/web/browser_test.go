package web_test

import (
	"context"
	"flag"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

var docs = flag.Bool("docs", false, "write the pictures in docs/images again")

// connectWaitingClient connects a new client that has to wait.
func connectWaitingClient(t *testing.T, n *nodetest.Node, app string) {
	db := n.Open(t, "app1", "app name", app, "connection timeout", "0")
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	go func() { _ = db.PingContext(ctx) }()
}

// The page loads without browser errors, and shows a new waiting client without a reload.
func TestDebugPageInABrowser(t *testing.T) {
	b := startChromium(t)
	n := nodetest.StartBusyNode(t)
	b.open("http://" + n.Addr("health").String() + "/debug/actors")
	for id, texts := range map[string][]string{
		"node": {"node-1"}, "live": {"live, "}, "buckets": {"bucket-001", "reports", "paused on node-1"},
		"waiting": {"report of sales", "the bucket is paused", "all 5 connections", "1 of 2"},
		"holding": {"nightly job", "pinned: app_lock", "3 running a request"}, "pins": {"temp_table #items", "VALUES (?", "cart"},
		"nodes": {"node-2", "alive"}, "charts": {"requests per second", "waiting"},
		"statements": {"WAITFOR DELAY ?", "CREATE TABLE #items", "checkout"}, "pooling": {"pinned: temp_table", "running a request"}, "actors": {"session", "queue"}, "tiles": {"clients"},
		"report": {"bucket-001", "reports"},
	} {
		for _, text := range texts {
			b.awaitText(id, text)
		}
	}
	if strings.Contains(b.eval("document.body.innerText"), "latecomer") {
		t.Error("who has not come yet is on the page")
	}
	connectWaitingClient(t, n, "report by a latecomer")
	b.awaitText("waiting", "report by a latecomer")
	// No wait has ended yet, but the chart has those in progress.
	b.awaitValue(`/^[1-9]/.test(document.querySelector("#wait-chart b").textContent)`, "true")
	// The literal has more digits than a port, so it cannot match a client port on the page.
	if text := b.eval("document.documentElement.outerHTML"); strings.Contains(text, "471147114") || strings.Contains(text, nodetest.Password) {
		t.Error("a literal or a password is on the page")
	}
	for _, width := range []int{1240, 390} {
		b.setViewport(width, width < 500, "light")
		if wide := b.eval("document.documentElement.scrollWidth > innerWidth"); wide != "false" {
			t.Errorf("at a width of %d the page is wider than the screen: %s", width, b.eval("document.documentElement.scrollWidth"))
		}
	}
	b.expectNoComplaints()
}

// saveScreenshots saves screenshots of the top of the page in a directory.
func (b *chromium) saveScreenshots(dir string) {
	b.setViewport(390, true, "dark")
	b.screenshot(dir+"/debug-actors-phone.png", 390, 1120)
	b.setViewport(1240, false, "light")
	b.screenshot(dir+"/debug-actors.png", 1240, 1180)
}
