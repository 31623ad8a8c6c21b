package fleet_test

import (
	"testing"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestSupportedVersions(t *testing.T) {
	for version, want := range map[string]bool{
		"0.1.0": false, "0.9.1": false, "0.19.0": false, "0.19.0+01fbdb38": false,
		"0.20.0": true, "0.21.0-rc1": true, "0.100.0": true, "1.0.0": true, "test": true, "": true,
	} {
		if err := fleet.CheckVersion(version); (err == nil) != want {
			t.Errorf("%q: %v", version, err)
		}
	}
}

func TestUnsupportedNodeIsReportedAndItsSlotsCount(t *testing.T) {
	t.Parallel()
	const limit = 4
	f := nodetest.NewFleet(t, limit)
	old := f.Start(f.Config("node-1"), func(o *node.Options) { o.Version = "0.19.0" })
	current := f.Start(f.Config("node-2"))
	f.AwaitGrants()
	current.AwaitProblem(t, "node-1 runs version 0.19", "upgrade it to 0.20.0 first")

	first := old.Open(t, "app1")
	if err := first.PingContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range limit - 1 {
		old.Conn(t, "app1")
	}
	served := make(chan error, 1)
	db := current.Open(t, "app1")
	go func() { served <- db.PingContext(t.Context()) }()
	nodetest.Eventually(t, "the client of the current node waits", func() bool { return current.Slots().Waiting == 1 })
	nodetest.MustClose(t, first)
	if err := <-served; err != nil {
		t.Fatal(err)
	}
	if peak := f.SQL.Stats().PeakConnections; peak != limit {
		t.Errorf("the server had %d connections, want %d", peak, limit)
	}
}
