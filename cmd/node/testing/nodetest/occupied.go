package nodetest

import (
	"context"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// busyFleet starts two nodes in transaction pooling, with one bucket of 5 connections and a second
// bucket that the first node has paused.
func busyFleet(t *testing.T) *Fleet {
	t.Helper()
	r := NewFleet(t, 5)
	for _, name := range []string{"node-1", "node-2"} {
		c := r.Config(name)
		c.Proxy.Pooling, c.Pool.IdentityHold, c.Log.ClientSample = configs.PoolingTransaction, 0, 1
		c.Buckets[0].Pins = &configs.Pins{Raise: []string{"temp_table"}}
		c.Buckets = append(c.Buckets, Bucket("reports", r.SQL, 4))
		c.Routes = []configs.Route{{AppName: "report*", Bucket: "reports"}, {Bucket: "bucket-001"}}
		c.Admin.Users = []configs.AdminUser{{User: configs.RoleAdmin, Password: Password, Roles: []string{configs.RoleAdmin}}}
		r.Start(c)
	}
	r.AwaitGrants()
	Eventually(t, "the port for clients is open", func() bool { // the port closes temporarily if startup is slow
		log := r.Nodes[0].Log.String()
		return strings.Count(log, "client port closed") == strings.Count(log, "client port reopened")
	})
	return r
}

// StartBusyNode returns the first node of a busy fleet, with running, waiting and pinned clients.
func StartBusyNode(t *testing.T) *Node {
	t.Helper()
	n := busyFleet(t).Nodes[0]
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	pin := n.Conn(t, "app1", "app name", "cart")
	One[int](t, pin, "CREATE TABLE #items (id int) INSERT #items VALUES (471147114) SELECT 1")
	job := n.Conn(t, "app1", "app name", "nightly job")
	One[int](t, job, "EXEC sp_getapplock @Resource = 'nightly', @LockMode = 'Exclusive', @LockOwner = 'Session' SELECT 1")
	// All clients log in before any of them runs a request, because a login that the node has not
	// seen before would have to wait for a backend.
	reports := n.Conn(t, "app1", "app name", "report of sales")
	One[int](t, reports, "SELECT 1")
	var later []func()
	for _, app := range []string{"shop", "shop", "search", "checkout", "mailer"} {
		c := n.Conn(t, "app1", "app name", app)
		One[int](t, c, "SELECT 1")
		later = append(later, func() { _, _ = c.ExecContext(ctx, "WAITFOR DELAY '00:02:00'") })
	}
	op := n.Console(t, configs.RoleAdmin)
	Rows(t, op, "PAUSE reports 0")
	go func() { _, _ = reports.ExecContext(ctx, "SELECT 1") }()
	for _, f := range later {
		go f()
	}
	Eventually(t, "some run and some wait", func() bool {
		b := Rows(t, op, "SHOW BUCKETS bucket-001")[0]
		return b["in_use"] == "5" && b["waiting"] == "2" && len(Rows(t, op, "SHOW QUEUE reports")) == 1
	})
	return n
}
