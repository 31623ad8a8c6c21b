package node_test

import (
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestRouteOverridesIgnoresErrors(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("on", s, 1, "app1"), nodetest.Bucket("off", s, 1, "app2"))
	c.Buckets[0].IgnoresErrors = true
	c.Routes = []configs.Route{
		{AppName: "careful", IgnoresErrors: new(false)},
		{AppName: "desktop", IgnoresErrors: new(true)},
		{AppName: "other", Pooling: configs.PoolingTransaction},
	}
	terms := nodetest.Start(t, c).Status().Sessions.Routing.Load().Terms
	for who, want := range map[session.Client]bool{
		{Bucket: "on"}: true, {Bucket: "on", App: "other"}: true, {Bucket: "on", App: "careful"}: false,
		{Bucket: "off"}: false, {Bucket: "off", App: "desktop"}: true,
	} {
		if terms(who).IgnoresErrors != want {
			t.Errorf("%+v: want %t", who, want)
		}
	}
}

func TestRefusedMARSRequestFailsItsCommit(t *testing.T) {
	t.Parallel()
	for before, ignoresErrors := range map[string]bool{"BEGIN TRAN": true, "SET XACT_ABORT ON BEGIN TRAN": false} {
		c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 2, "app1"))
		c.Proxy.Pooling = configs.PoolingTransaction
		c.Proxy.MARSMemory = 1
		c.Buckets[0].IgnoresErrors = ignoresErrors
		n := nodetest.Start(t, c)
		open := loginWithMARS(t, n, "app1")
		a, b := open(), open()
		createLargeTable(t, a, "big")
		run(t, a, before)
		b.Transaction = a.Transaction
		begin(t, a, "SELECT n, s FROM big")
		expectError := func(r tdstest.Response, err error, number int32) {
			t.Helper()
			if err != nil || len(r.Errors()) != 1 || r.Errors()[0].Number != number {
				t.Fatalf("%s: got %v, %v, want error %d", before, r.Errors(), err, number)
			}
		}
		r, err := b.Query("DELETE big")
		expectError(r, err, 50028)
		for last := false; !last; {
			if _, last, err = readPacketSize(a); err != nil {
				t.Fatal(err)
			}
		}
		r, err = b.Query("COMMIT")
		expectError(r, err, 50044)
	}
}
