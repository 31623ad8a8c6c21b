package web_test

import (
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/cli/admincmd"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
)

const bucketStatus = `document.querySelector("#buckets .pill")?.textContent`

// awaitSluiceStatus waits until the output of sluice status matches a pattern.
func awaitSluiceStatus(t *testing.T, n *nodetest.Node, pattern string) {
	t.Helper()
	client, err := adminclient.New(adminclient.Options{Address: n.Addr("health").String()})
	if err != nil {
		t.Fatal(err)
	}
	wanted := regexp.MustCompile(pattern)
	nodetest.Eventually(t, "sluice status matches "+pattern, func() bool {
		s, err := admincmd.CollectStatus(t.Context(), client)
		return err == nil && wanted.MatchString(s.Text(terminal.Screen{Width: 200}, 0))
	})
}

func TestPageSaysThatABucketWithoutConnectionsIsUnchecked(t *testing.T) {
	b := startChromium(t)
	s, n := startNodeWith(t, 4, func(*configs.Config) {})
	b.openPage(n)
	b.awaitValue(bucketStatus, "unchecked")
	connectFrom(t, n, 2, "orders", "DESK", "SELECT 1")
	b.awaitValue(bucketStatus, "ok")

	nodetest.Rows(t, n.Console(t, configs.RoleAdmin), "RECONNECT b1")
	b.awaitValue(bucketStatus, "unchecked")
	if err := s.Crash(); err != nil {
		t.Fatal(err)
	}
	b.awaitCount("#buckets .pill.plain", 1)
	b.awaitText("tiles", "1 of 1\nbuckets unchecked")
	b.enter("#buckets .expand", "b1")
	b.awaitText("buckets", "No connection to this server has been open for ")
	awaitSluiceStatus(t, n, `(?s)^OK at .*1 bucket unchecked.*b1 +unchecked`)
	b.expectNoComplaints()
}

func TestPageKeepsABlockedPoolAProblemAfterItsWaitersHaveLeft(t *testing.T) {
	b := startChromium(t)
	_, n := startNodeWith(t, 4, func(*configs.Config) {})
	clients := connectFrom(t, n, 5, "orders", "DESK", "SELECT 1")
	nodetest.One[int](t, clients[0], "CREATE TABLE t (v int) INSERT t VALUES (1) SELECT 1")
	blocker := connectFrom(t, n, 1, "SSMS", "DBA", "BEGIN TRAN UPDATE t SET v = 2 SELECT 1")[0]
	runUntilTheEnd(t, "UPDATE t SET v = v + 1", clients[:3]...)
	b.openPage(n)
	b.awaitText("holding", "3 running a request")
	giveUp := runUntilTheEnd(t, "SELECT 2", clients[3:]...)
	b.awaitText("tiles", "2\nwaiting")
	giveUp()
	b.awaitText("tiles", "0\nwaiting")

	b.awaitValue(bucketStatus, "blocked")
	b.awaitText("status", "1 bucket blocked")
	b.awaitText("problems", "b1: blocked: the pool is full, and all 3 running requests")
	b.awaitText("blockers", "DBA-1")
	awaitSluiceStatus(t, n, `(?s)^DEGRADED at .*b1 +blocked`)

	nodetest.One[int](t, blocker, "COMMIT SELECT 1")
	b.awaitStatus("ok")
}

func TestPageSaysThatNoBucketMatchesTheFilter(t *testing.T) {
	b := startChromium(t)
	n := startPooledNode(t, 2)
	connectFrom(t, n, 2, "till", "TILL", pinCursor)
	b.openPage(n)
	b.awaitText("holding", "TILL-2")
	b.typeInto("bucket-filter", "TILL-2")
	b.awaitText("buckets", "No bucket matches the filter. To find a computer")
	b.awaitText("holding", "No bucket matches")
	if text := b.text("#holding"); strings.Contains(text, "in use") {
		t.Error(text)
	}
}

func TestPageExplainsUseInWaves(t *testing.T) {
	b := startChromium(t)
	b.openPage(startPooledNode(t, 2))
	b.awaitText("report", "sustained use\tuse in short waves")
	b.awaitText("report", "so it can exceed the sustained use")
}
