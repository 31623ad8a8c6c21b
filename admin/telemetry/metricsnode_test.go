package telemetry_test

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// probe is an actor that runs each function it receives.
type probe struct{}

func (probe) Receive(_ *actor.Context[func()], f func()) { f() }

func checkNodeMetrics(t *testing.T, seen *changedFamilies) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1")))
	m := metricChecker{t, n, seen}
	m.expect("time passes", func() {}, metricChanges{"proxy_uptime_seconds": "+", "proxy_node_ready": "=1", "proxy_node_draining": "=0"})
	m.expect("a reload is refused", func() { _ = n.Reload() }, metricChanges{
		"proxy_config_reloads_total result=refused": "+1", "proxy_config_last_reload_successful": "=0", "proxy_problems kind=reload": "=1",
	})
	m.expect("a reload is applied", func() { n.ReloadWith(t, nodetest.Config(nodetest.Bucket("bucket-001", s, 2, "app1"))) }, metricChanges{
		"proxy_config_reloads_total result=applied": "+1", "proxy_config_last_reload_successful": "=1", "proxy_problems": "=0",
	})

	full, hold := make(chan struct{}), make(chan struct{})
	ref := actor.Spawn(n.Status().Sessions.System, "probe", func() actor.Actor[func()] { return probe{} }, actor.With(actor.Mailbox(1), actor.Restart(2, time.Minute, time.Millisecond)))
	defer ref.Stop(nil)
	m.expect("a mailbox is full", func() {
		_ = ref.Tell(func() { close(full); <-hold })
		<-full
		_, _ = ref.Tell(func() {}), ref.Tell(func() {})
		close(hold)
	}, metricChanges{"proxy_actor_mailbox_dropped_total kind=probe": "=1", "proxy_actors kind=probe": "=1"})
	m.expect("an actor panics", func() { _ = ref.Tell(func() { panic("as the test wants") }) }, metricChanges{"proxy_actor_restarts_total kind=probe": "=1"})

	m.expect("a governor falls behind", func() { stall(t, n, m) }, metricChanges{"proxy_actor_mailbox_depth kind=bucket": "=0"})

	db := n.Conn(t, "app1")
	tx := nodetest.Begin(t, db)
	nodetest.One[int](t, tx, "SELECT 1") // an empty transaction would not keep the node from shutting down
	drained := make(chan struct{})
	m.expect("the node drains", func() { go func() { n.End(func() { n.Drain() }); close(drained) }() }, metricChanges{"proxy_node_draining": "=1", "proxy_node_ready": "=0"})
	if err := tx.Rollback(); err != nil {
		t.Error(err)
	}
	<-drained
}

// stall keeps a governor busy while messages for it arrive.
func stall(t *testing.T, n *nodetest.Node, m metricChecker) {
	busy, hold := make(chan struct{}), make(chan struct{})
	g := n.Status().Buckets()[0].Governor
	err := g.Tell(bucket.Acquire{
		Request: &bucket.Request{Session: 1 << 62, Key: backend.Key{User: "nobody"}, Dedicated: true},
		Watch:   func(*actor.Context[bucket.Msg], func(actor.Down) bucket.Msg) func() { return func() {} },
		Reply: func(bucket.Grant) error {
			close(busy)
			<-hold
			return actor.ErrStopped
		},
		Died: bucket.DiedFunc(func(*bucket.Lease) {}),
	})
	if err != nil {
		t.Fatal(err)
	}
	<-busy
	for range 3 {
		_ = g.Tell(bucket.Forget{User: "nobody"})
	}
	m.awaitChanges("three messages wait", nil, metricChanges{"proxy_actor_mailbox_depth kind=bucket": ">2"})
	close(hold)
}

func checkFleetMetrics(t *testing.T, seen *changedFamilies) {
	r := nodetest.NewFleet(t, 4, "node-1", "node-2", "node-3")
	c := r.Config("node-1")
	r.Start(c)
	first := metricChecker{t, r.Nodes[0], seen}
	first.awaitChanges("one node has all", nil, metricChanges{
		"proxy_fleet_limit": "=4", "proxy_gossip_members": "=1", "proxy_ledger_members": "=1", "proxy_fleet_inside": "=1",
		"proxy_ledger_state": "=1", "proxy_ledger_valid_seconds": ">0", "proxy_instance_heartbeat": ">0", "proxy_witnesses_quorum": "=2",
		"proxy_redis_operations_total": ">0", "proxy_redis_seconds_count": ">0", "proxy_slots_usable": "=4",
	})
	first.expect("another one joins", func() { r.Start(r.Config("node-2")) }, metricChanges{
		"proxy_gossip_members": "=2", "proxy_ledger_members": "=2", "proxy_peers_connected": "=1", "proxy_witnesses_heard": ">0",
		"proxy_gossip_bytes_total": "+", "proxy_gossip_packets_total": "+",
		"proxy_peer_bytes_total direction=in": "+", "proxy_peer_bytes_total direction=out": "+",
		"proxy_peer_messages_total direction=in": "+", "proxy_peer_messages_total direction=out": "+",
	})
	second := metricChecker{t, r.Nodes[1], seen}
	l := r.Traffic("WAITFOR DELAY '00:00:00.300'")
	stop := l.Run(6, 0)
	first.awaitChanges("the first node uses the limit", nil, metricChanges{
		"proxy_slots_owned": "=4", "proxy_connections_active": "=4", "proxy_fleet_connections_open": "=4", "proxy_fleet_slots_owned": "=4",
	})
	r.AwaitGrants()
	r.Redis.Stop(false)
	stop()
	other := l.Run(2, 1)
	second.awaitChanges("the second borrows", nil, metricChanges{
		"proxy_ledger_state": "=3", "proxy_slots_borrowed": ">0", "proxy_slots_borrowed_total": ">0",
		"proxy_fleet_connections_active": ">0",
	})
	first.awaitChanges("the first has lent", nil, metricChanges{"proxy_slots_lent": ">0", "proxy_slots_lent_total": ">0"})
	other()
	if err := r.Redis.Restart(false); err != nil {
		t.Fatal(err)
	}
	first.awaitChanges("the ledger is back", nil, metricChanges{"proxy_ledger_state": "=1"})
	checkLoweredLimitMetrics(t, r, first)
}

// checkLoweredLimitMetrics checks the metrics while usage exceeds a lowered limit.
func checkLoweredLimitMetrics(t *testing.T, r *nodetest.Fleet, first metricChecker) {
	for range 4 {
		nodetest.One[int](t, r.Nodes[0].Conn(t, "app1"), "SELECT 1")
	}
	first.awaitChanges("all are in use", nil, metricChanges{"proxy_connections_active": "=4"})
	lower := r.Config("node-1")
	lower.Buckets[0].MaxConnections = 1
	first.expect("the limit is lowered on one node", func() { r.Nodes[0].ReloadWith(t, lower) }, metricChanges{
		"proxy_slots_owed": ">0", "proxy_fleet_conflicts": ">0",
	})
}

func checkFenceMetrics(t *testing.T, seen *changedFamilies) {
	fenced := metricChanges{
		"proxy_fences_total": "+1", "proxy_fleet_inside": "=0", "proxy_node_ready": "=0", "proxy_slots_usable": "=0",
		"proxy_backend_dials_total result=called_off": "+1", "proxy_backend_closes_total reason=slot_lost": "+1",
		"proxy_connection_errors_total error_type=slot_lost": "+", "proxy_connections_open": "=0",
	}
	opening := metricChanges{"proxy_connections_opening": "=1"}
	seen.note(fenced) // these metrics have a test, also when -short skips it
	seen.note(opening)
	r := nodetest.NewFleet(t, 5)
	r.UseShortTimings()
	c := r.Config("node-1")
	patient := time.Minute
	c.Buckets[0].ConnectionTimeout = &patient
	r.Start(c)
	n := r.Nodes[0]
	m := metricChecker{t, n, seen}
	m.awaitChanges("the node serves", nil, metricChanges{"proxy_slots_usable": "=5"})
	nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	r.SQL.SetFault(sandbox.Fault{Kind: sandbox.StallLogin, Connections: 1})
	db := n.Open(t, "app1", "app name", "late")
	failed := make(chan error, 1)
	go func() { failed <- db.PingContext(t.Context()) }()
	m.awaitChanges("a login is in progress", nil, opening)
	m.expect("nobody hears the node", func() { r.Redis.Stop(true) }, fenced)
	if err := <-failed; err == nil {
		t.Error("the login succeeded")
	}
}
