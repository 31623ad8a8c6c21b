package web_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

const pageToken = "0123456789abcdef0123456789abcdef"

// withReleaseVersion gives a node the release number, which the manual's screenshots show.
func withReleaseVersion(t *testing.T) nodetest.Option {
	t.Helper()
	version, err := os.ReadFile("../../cmd/node/cli/command/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	return func(o *node.Options) { o.Version = strings.TrimSpace(string(version)) }
}

// fleetWithDirectory starts three nodes with a token, a directory, and a bucket whose server is down.
func fleetWithDirectory(t *testing.T) (nodes []*nodetest.Node, directories []string) {
	t.Helper()
	version := withReleaseVersion(t)
	t.Chdir(t.TempDir()) // keeps the file paths that the page shows short
	f, down := nodetest.NewFleet(t, 3), nodetest.Port(t)
	// Long timeouts, because a browser can stall a small machine.
	f.Hold, f.Loan, f.Heartbeat = 3*time.Minute, time.Minute, time.Second
	for _, name := range nodetest.Names(3) {
		file := name + "-tenants.csv"
		writeBackdated(t, file, "database,bucket\napp1,bucket-001\nacme,billing\nglobex,archive\n")
		c := f.Config(name)
		c.Gossip.Preset, c.Admin.Token, c.Proxy.QueueTimeout, c.Directory.File = configs.GossipLAN, pageToken, 10*time.Minute, file
		archive := nodetest.Bucket("archive", f.SQL, 20)
		archive.Port = down
		c.Buckets = append(c.Buckets, archive, nodetest.Bucket("billing", f.SQL, 40))
		f.Start(c, version)
		directories = append(directories, file)
	}
	f.AwaitGrants()
	for _, n := range f.Nodes {
		nodetest.Eventually(t, "the port for clients is open", func() bool { return listens(t, n.TDS().String()) })
	}
	return f.Nodes, directories
}

// writeBackdated writes a file and dates it in the past, so that it counts as completely written.
func writeBackdated(t *testing.T, file, text string) {
	t.Helper()
	past := time.Now().Add(-time.Minute)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(file, past, past); err != nil {
		t.Fatal(err)
	}
}

// confirm presses a button and confirms its command until the result contains the given text,
// because a stalled node may miss one command.
func (b *chromium) confirm(selector, label, result string) {
	b.t.Helper()
	b.enter(selector, label)
	const shown = `document.getElementById("command-result").innerText`
	b.awaitValue(`document.activeElement.textContent`, "Cancel")
	nodetest.Eventually(b.t, fmt.Sprintf("%s reports %q", label, result), func() bool {
		b.eval(`document.getElementById("command-confirm").click()`)
		b.awaitValue(shown+`.includes("Running.")`, "false")
		return strings.Contains(b.eval(shown), result)
	})
	b.enter("#command button", "Close")
}

// An operator with the token follows an incident on other nodes from the page of an idle node.
func TestIncidentInABrowser(t *testing.T) {
	b := startChromium(t)
	images, err := filepath.Abs("../../docs/images")
	if err != nil {
		t.Fatal(err)
	}
	nodes, directories := fleetWithDirectory(t)
	b.setViewport(1240, false, "light")
	// As if the token were typed into the browser's login prompt.
	b.open("http://anyone:" + pageToken + "@" + nodes[0].Addr("health").String() + "/")
	b.awaitValue(`document.getElementById("status")?.innerText`, "ok")
	b.awaitText("directory", "tenants.csv")

	for _, app := range []string{"checkout", "nightly import", "Microsoft SQL Server Management Studio"} {
		nodetest.One[int](t, nodes[1].Conn(t, "app1", "app name", app), "SELECT 1")
	}
	connectWaitingClient(t, nodes[1], "webshop")
	connectWaitingClient(t, nodes[2], "mailer")
	unreachable := nodes[2].Open(t, "globex")
	nodetest.Eventually(t, "a login finds the server down", func() bool {
		_ = unreachable.PingContext(t.Context()) // expected to fail
		return nodes[2].Status().Buckets()[0].Health().Status == "unreachable"
	})
	for id, texts := range map[string][]string{
		"status": {"1 bucket unreachable", "1 bucket with a queue"}, "tiles": {"2\nwaiting"}, "waiting": {"webshop", "mailer"}, "holding": {"nightly import", "Kill"}, "statements": {"SELECT ?"},
		"problems": {"archive on ", "node-3: unreachable"}, "blockers": {"node-2", "held longest"},
	} {
		for _, text := range texts {
			b.awaitText(id, text)
		}
	}
	b.awaitValue(`[...document.querySelectorAll("#waiting, #holding, #buckets, #blockers")].map((e) => e.id).join()`, "blockers,buckets,holding,waiting")
	nodetest.Eventually(t, "the page lists a recent error", func() bool {
		_ = unreachable.PingContext(t.Context()) // expected to fail
		return strings.Contains(b.eval(`document.getElementById("errors").innerText`), "backend_unavailable")
	})
	b.search("management studio", "1 client ")
	if *docs {
		b.awaitValue(`document.querySelectorAll('[data-name="ledger difference"] .hot').length`, "0")
		b.saveScreenshots(images)
	}
	b.enter("#nodes button", "node-3")
	b.awaitValue(`["webshop", "mailer"].map((app) => document.getElementById("waiting").innerText.includes(app)).join()`, "false,true")
	b.eval(`{ const e = document.getElementById("node-filter"); e.value = ""; e.dispatchEvent(new Event("change")) }`)

	b.setViewport(390, true, "dark")
	b.enter("#buckets .expand", "bucket-001")
	b.awaitValue(`[...document.querySelectorAll('#buckets > table > tbody > tr > :is([data-name="in use"], [data-name=limit]), #buckets .actions button')].map((e) => e.getBoundingClientRect())
		.filter((r) => r.width > 0 && r.right <= document.getElementById("buckets").getBoundingClientRect().right).length`, "9")
	b.awaitValue(`document.documentElement.scrollWidth`, "390")
	b.enter("#buckets .expand", "bucket-001")

	b.enter("#buckets .expand", "billing")
	b.enter("#buckets .actions button", "Pause")
	b.awaitText("command", "FLEET PAUSE 'billing'")
	b.enter("#command button", "Cancel")
	if nodes[1].Status().Buckets()[1].Health().Paused {
		t.Error("the bucket is paused without a confirmation")
	}
	b.confirm("#buckets .actions button", "Pause", "node-3: paused: no backend is open")
	b.awaitText("status", "1 bucket paused")
	b.confirm("#buckets .actions button", "Resume", "node-2: resumed")
	b.awaitValue(`document.getElementById("status").innerText.includes("paused")`, "false")

	b.typeInto("pause-name", "amce")
	b.confirm("#pause button", "Pause", "acme") // the error suggests the correct spelling
	b.eval(`document.getElementById("pause-kind").value = "application"`)
	b.typeInto("pause-name", hostileName)
	b.confirm("#pause button", "Pause", "node-2: paused: no request is running")
	b.awaitText("pauses", "<img src=x")
	// Accept any result, because a retry would find the pause already ended.
	b.confirm("#pauses button", "Resume", "node-1: ")
	b.awaitText("pauses", "No database, user or application is paused")

	writeBackdated(t, directories[1], "\x00")
	nodes[1].Next = nodes[1].Config
	if nodes[1].Reload() == nil {
		t.Error("the broken directory was accepted")
	}
	b.awaitText("directory", "the last good mapping applies")
	b.awaitText("status", "directory problem")

	silence(nodes[2])
	b.awaitText("status", "1 node not answering")
	b.awaitText("lists-note", "node-3")
	b.awaitText("holding", "These lists lack node-3")
	connectWaitingClient(t, nodes[1], "latecomer")
	b.awaitText("waiting", "latecomer")
	if said := b.pageProblems(); len(said) == 0 || strings.Count(strings.Join(said, ""), "status of 422") != len(said) {
		t.Errorf("the browser must complain only of refused commands: %s", strings.Join(said, "\n"))
	}
}
