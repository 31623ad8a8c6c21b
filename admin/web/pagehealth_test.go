package web_test

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket/prelogin"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// openPageOfOneServer starts a server and a node, and opens the node's page.
func (b *chromium) openPageOfOneServer(pooling configs.PoolingMode) (*sandbox.Server, *nodetest.Node) {
	b.t.Helper()
	s := nodetest.Server(b.t, sandbox.Options{Link: &sandbox.Link{}})
	c := nodetest.Config(nodetest.Bucket("b1", s, 5, "app1"))
	c.Proxy.Pooling, c.Buckets[0].ConnectionTimeout = pooling, new(5*time.Second)
	n := nodetest.Start(b.t, c)
	b.openPage(n)
	b.awaitStatus("ok")
	return s, n
}

func (b *chromium) awaitStatus(want string) {
	b.t.Helper()
	b.awaitValue(`document.getElementById("status")?.innerText`, want)
}

// hangServer stops a server's process, as SIGSTOP would, until wake is called or the test ends.
func hangServer(t *testing.T, s *sandbox.Server) (wake func()) {
	t.Helper()
	wake, err := s.Hang()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(wake)
	return wake
}

func TestPageIsOKAgainOnceRequestsSucceed(t *testing.T) {
	b := startChromium(t)
	s, n := b.openPageOfOneServer(configs.PoolingSession)
	worker := n.Conn(t, "app1")
	wake := hangServer(t, s)
	if n.Open(t, "app1", "app name", "latecomer").PingContext(t.Context()) == nil {
		t.Fatal("a hung server has accepted a login")
	}
	b.awaitText("status", "1 bucket unreachable")
	wake()
	nodetest.Eventually(t, "the page is ok without another login", func() bool {
		nodetest.One[int](t, worker, "SELECT 1")
		return b.text("#status") == "ok"
	})
}

func TestPageShowsAServerThatDiesUnderIdleClients(t *testing.T) {
	b := startChromium(t)
	s, n := b.openPageOfOneServer(configs.PoolingTransaction)
	connectFrom(t, n, 2, "till", "TILL", pinCursor)
	connectFrom(t, n, 2, "orders", "DESK", "SELECT 1")
	if err := s.Crash(); err != nil {
		t.Fatal(err)
	}
	b.awaitText("status", "1 bucket unreachable")
	b.awaitText("problems", "b1: unreachable")
}

func TestPageShowsAServerThatHangsUnderRequests(t *testing.T) {
	b := startChromium(t)
	s, n := b.openPageOfOneServer(configs.PoolingTransaction)
	clients := connectFrom(t, n, 2, "till", "TILL", pinCursor)
	defer hangServer(t, s)()
	runUntilTheEnd(t, "SELECT 1", clients...)
	b.awaitText("status", "1 bucket unreachable")
}

func TestPageWarnsOfAPauseThatMatchesNoClient(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	connectFrom(t, n, 1, "Orders", "DESK", "SELECT 1")
	b.openPage(n)
	b.awaitStatus("ok")
	for _, pause := range [][2]string{{"application", "Ordrs"}, {"application", "Ord*"}, {"user", "nobody"}} {
		b.choose("pause-kind", pause[0])
		b.typeInto("pause-name", pause[1])
		b.confirm("#pause button", "Pause", "no connected client matches")
	}
	b.choose("pause-kind", "application")
	b.typeInto("pause-name", "Orders")
	b.confirm("#pause button", "Pause", "no request is running")
	b.awaitCount("#pauses tbody tr", 4)
	b.awaitValue(`[...document.querySelectorAll("#pauses tbody tr")].filter((r) => !r.innerText.includes("matches no connected client")).map((r) => r.querySelector("b").innerText).join()`, "Orders")
}

func TestPageListsPausedClientsAsWaiting(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 4)
	connectFrom(t, n, 1, "till", "TILL", pinCursor)
	clients := connectFrom(t, n, 2, "Orders", "DESK", "SELECT 1")
	nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "PAUSE APPLICATION 'Orders'")
	runUntilTheEnd(t, "SELECT 2", clients...)
	b.openPage(n)
	b.awaitText("tiles", "2\nwaiting")
	b.awaitCount("#waiting tbody .hot", 2)
	b.awaitText("waiting", "a pause applies")
	b.search("Orders", "2 clients")
	if text := b.text("#found"); strings.Count(text, "waiting: ") != 2 || !strings.Contains(text, "a pause applies") || strings.Contains(text, "busy") {
		t.Error(text)
	}
	b.awaitText("holding", "TILL-1")
	b.awaitCount("#holding .pill, #blockers tr", 0) // the pool is not full, and its holder is not the cause
}

func TestPageOffersNoKillForAKilledClient(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	connectFrom(t, n, 1, "SSMS", "DBA", "CREATE TABLE t (v int) BEGIN TRAN INSERT t VALUES (1) SELECT 1")
	b.openPage(n)
	b.enter("#holding button", "Kill")
	b.enter("#kill button", "Kill client")
	b.awaitText("notice", "was killed")
	b.awaitCount("#holding button.danger", 0)
	b.search("SSMS", "1 client ")
	b.awaitText("found", "terminated")
	b.awaitCount("#found button.danger", 0)
}

func TestPageListsNoQueryOfSluiceAsAWaitingClient(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	client := connectFrom(t, n, 1, "Orders", "DESK", "SELECT 1")
	nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "PAUSE b1")
	defer prelogin.Probe{Background: true, Responded: func(tds.PreLogin) {}, Done: func() {}}.Start(n.Status().Buckets()[0].Governor)()
	runUntilTheEnd(t, "SELECT 2", client...)
	b.openPage(n)
	b.awaitText("waiting", "DESK-1")
	b.awaitText("waiting", "1 of 1")
	b.awaitCount("#waiting tbody tr", 1)
	b.awaitText("tiles", "1\nwaiting")
}
