package web_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestReportInABrowser(t *testing.T) {
	b := startChromium(t)
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 20, "app1"))
	c.Proxy.Pooling = configs.PoolingObserve
	n := nodetest.Start(t, c)
	b.open("http://" + n.Addr("health").String() + "/debug/actors")
	b.awaitText("report", "No clients observed yet")

	nodetest.One[int](t, n.Conn(t, "app1", "app name", hostileName), "CREATE TABLE [#<b>cart] (a int CHECK (a > 0)) SELECT 1")
	for range 5 {
		conn := n.Conn(t, "app1", "app name", "shop")
		for range 20 {
			nodetest.One[int](t, conn, "SELECT 1")
		}
	}
	b.eval(`document.getElementById("report-refresh").click()`)
	for _, text := range []string{"<img src=x", "#<b>cart", "temp_table", "Drop the temporary table", "1 of 6 (17%)", "pooling: transaction", "Restart the application instances"} {
		b.awaitText("report", text)
	}
	if images := b.eval(`document.querySelectorAll("#report img").length`); images != "0" {
		t.Error("an application name became markup")
	}
	b.setViewport(390, true, "light")
	if b.eval("document.documentElement.scrollWidth > innerWidth") != "false" {
		t.Error("the page is wider than a phone")
	}
	if said := b.pageProblems(); len(said) > 0 {
		t.Errorf("the browser reports: %s", strings.Join(said, "\n"))
	}
}
