package web_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/savedstats"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func TestPageFindsNamesAsPeopleTypeThem(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	connectFrom(t, n, 1, "Tom's till", "JOSÉ-PC", "SELECT 1")
	connectFrom(t, n, 1, "mailer", "SERVER", "SELECT 1")
	b.openPage(n)
	for _, text := range []string{"jose", "jose\u0301", "tom’s"} {
		b.search(text, "1 client ")
		b.awaitText("found", "JOSÉ-PC")
	}
}

func TestPageCountsNoClientsInAFailedSearch(t *testing.T) {
	b := startChromium(t)
	b.openPage(startPooledNode(t, 2))
	b.awaitText("status", "ok")
	b.choose("field", "spid")
	b.search("abc", "Search failed")
	if text := b.text("#search-note"); !strings.HasPrefix(text, "Search failed: spid must be") {
		t.Error(text)
	}
}

func TestPageNamesTheComputerOfAnError(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	b.openPage(n)
	unrouted := n.Open(t, "unrouted", "workstation id", "LAB-7")
	nodetest.Eventually(t, "the page lists a recent error with its host", func() bool {
		_ = unrouted.PingContext(t.Context()) // expected to fail
		return strings.Contains(b.text("#errors"), "LAB-7")
	})
}

func TestPageFitsAPhoneWithLongNames(t *testing.T) {
	b := startChromium(t)
	f, long := nodetest.NewFleet(t, 2), strings.Repeat("w", 59)
	f.Hold, f.Loan, f.Heartbeat = 3*time.Minute, time.Minute, time.Second // a browser can stall a small machine
	for _, name := range []string{long + "1", long + "2"} {
		c := f.Config(name)
		c.Gossip.Preset, c.Proxy.QueueTimeout, c.Buckets[0].ID = configs.GossipLAN, time.Hour, long
		f.Start(c)
	}
	f.AwaitGrants()
	connectFrom(t, f.Nodes[1], 2, long, long, "SELECT 1")
	connectWaitingClient(t, f.Nodes[0], long)
	b.setViewport(390, true, "light")
	b.openPage(f.Nodes[0])
	for _, id := range []string{"holding", "waiting", "nodes", "blockers", "report-note"} {
		b.awaitText(id, long)
	}
	b.search("www", "3 clients")
	b.enter("#buckets .expand", long)
	b.awaitValue("document.documentElement.scrollWidth", "390")
}

func TestPageDrawsOnlyNoticeableWaitsAsWarnings(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	_, body := n.Get(t, "health", "/debug/actors")
	f := b.openThroughFrontend(n)
	b.awaitText("status", "ok")
	for _, tc := range []struct {
		ms       float64
		text     string
		warnings int
	}{{0.04, "0.04 ms", 0}, {1500, "1.5 s", 2}} {
		var overview map[string]any
		if err := json.Unmarshal([]byte(body), &overview); err != nil {
			t.Fatal(err)
		}
		history, _ := overview["history"].(map[string]any)
		overview["longest_wait_ms"], history["waiting"] = []float64{tc.ms}, []int{1}
		f.answer("/debug/actors", func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(overview) // the browser may have left
		})
		b.awaitText("wait-chart", tc.text)
		b.awaitCount(".chart.hot", tc.warnings)
	}
}

func TestPageShowsSavedTables(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	b.openPage(n)
	b.awaitStatus("ok")
	b.awaitText("saved", "No client's #tables have been saved yet")
	counts := &n.Status().Buckets()[0].Sessions.SavedTables
	counts.Replace(savedstats.Client{}, savedstats.Client{Tables: 2, Bytes: 3 << 19})
	counts.Saves.Add(8)
	counts.Restores.Add(7)
	counts.Failed("too_large")
	b.awaitText("saved", "b1\t1\t1.5 MiB\t8\t7\t0\ttoo_large: 1")
	b.awaitText("saved", "clients now\tmemory now\ttotal saves\ttotal restores")
}

func TestPageSaysWhyAHoldersTablesAreNotSaved(t *testing.T) {
	b := startChromium(t)
	c := nodetest.Config(nodetest.Bucket("b1", nodetest.Server(t, sandbox.Options{}), 4, "app1"))
	c.Proxy.Pooling = configs.PoolingTransaction
	c.Routes = []configs.Route{{AppName: "till", Pins: &configs.Pins{Raise: []string{"temp_table"}}}, {Bucket: "b1"}}
	n := nodetest.Start(t, c)
	const createTable = "CREATE TABLE #items (id int) INSERT #items VALUES (1) SELECT 1"
	connectFrom(t, n, 1, "till", "TILL", createTable)
	desk := connectFrom(t, n, 1, "orders", "DESK", createTable)[0]
	for range 3 { // without separate reads that do without the table, it is saved only after a minute
		testwait.Pause(t.Context(), 100*time.Millisecond)
		nodetest.One[int](t, desk, "SELECT 1")
	}
	b.openPage(n)
	b.awaitText("holding", "not saved: disabled")
	b.awaitText("pins", "not saved: disabled")
	b.awaitValue(`document.querySelector('#saved [data-name="clients now"]')?.innerText`, "1")
	b.awaitValue(`/^[1-9]\d* KiB$/.test(document.querySelector('#saved [data-name="memory now"]').innerText)`, "true")
	awaitSluiceStatus(t, n, `1 client with [1-9]\d* KiB`)

	b.search("DESK-1", "1 client ")
	b.enter("#found button.num", "")
	b.awaitText("list-rows", "saved #tables\n1, with ")
}
