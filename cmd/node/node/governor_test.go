package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

// A governor's panic interrupts its bucket only briefly. /health, the alert's metric and client
// errors report it.
func TestBucketWhoseGovernorPanics(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1")))
	const restarts = `proxy_actor_restarts_total{kind="bucket"}`
	if v, ok := n.Metric(t, restarts); !ok || v != 0 {
		t.Errorf("before, %s is %v (there: %v): the alert sees no increase", restarts, v, ok)
	}
	client := n.Conn(t, "app1")
	nodetest.One[int](t, client, "SELECT 1")

	failing, fail := make(chan struct{}), make(chan struct{})
	err := n.Status().Buckets()[0].Governor.Tell(bucket.Acquire{
		Request: &bucket.Request{Session: 1 << 62, Key: backend.Key{User: "nobody"}, Dedicated: true},
		Watch:   func(*actor.Context[bucket.Msg], func(actor.Down) bucket.Msg) func() { return func() {} },
		Reply:   func(bucket.Grant) error { close(failing); <-fail; panic("as the test wants") },
		Died:    bucket.DiedFunc(func(*bucket.Lease) {}),
	})
	if err != nil {
		t.Fatal(err)
	}
	<-failing
	shown := make(chan bool)
	go func() {
		seen := false
		for !seen && t.Context().Err() == nil {
			_, page := n.Get(t, "health", "/health")
			seen = strings.Contains(page, "the governor failed")
		}
		shown <- seen
	}()
	close(fail)
	if !<-shown {
		t.Error("/health does not say that the bucket's governor failed")
	}
	// The failure is reported before the connections are aborted.
	nodetest.Eventually(t, "a connection that nobody counts serves no more", func() bool {
		_, err := client.ExecContext(t.Context(), "SELECT 1")
		return err != nil
	})
	nodetest.Eventually(t, "the bucket serves again", func() bool {
		db := n.Open(t, "app1")
		defer nodetest.MustClose(t, db)
		err := db.PingContext(t.Context())
		if err != nil && nodetest.SQLError(err) != int32(refusal.Internal) {
			t.Fatalf("a login is told something else than that the governor failed: %v", err)
		}
		return err == nil
	})
	if v, _ := n.Metric(t, restarts); v != 1 {
		t.Errorf("%s is %v", restarts, v)
	}
	nodetest.Eventually(t, "/health is well again", func() bool {
		_, page := n.Get(t, "health", "/health")
		return !strings.Contains(page, "the governor failed")
	})
}
