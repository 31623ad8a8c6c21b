package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"time"
)

// A variant is the realistic workload with some options.
type variant struct {
	name, flags, summary string
	direct               bool // tenants bypass Sluice
	haproxy              bool // they do so through HAProxy
	repeatWithTrust      bool // the variant is repeated with --trust
	options                   // parsed from flags, and then from the command line
}

// --compare repeats mainVariant with another binary, under the name comparedVariant.
const (
	mainVariant     = "realistic"
	comparedVariant = "compared"
)

func variants() []variant {
	// Variants that are compared with targets are measured in steady state.
	const steady = "--warm-up 30s"
	// 100 ms per statement lets 50 connections serve about as many calls as the other variants offer.
	const queue = "--queue 100 --work-time 100ms"
	return []variant{
		{name: mainVariant, flags: steady, summary: "One node; the tenants' login can read definitions"},
		{name: "haproxy", flags: "--warm-up 1s --login-time 0s", summary: "As `direct`, through HAProxy in TCP mode", direct: true, haproxy: true},
		{name: "bucket-login", flags: steady + " --bucket-login", summary: "Only the bucket's login can read definitions"},
		{name: "slow-catalog", flags: "--catalog-time 20ms", summary: "Catalog queries are slow"},
		{name: "failover", flags: "--failover-hosts", summary: "The bucket has a failover host, which is never needed"},
		{name: "three-nodes", flags: steady + " --nodes 3", summary: "Three nodes share the limit"},
		{name: "bucket-login-three-nodes", flags: steady + " --bucket-login --nodes 3", summary: "As `bucket-login`, on three nodes"},
		{
			name: "cold-slow-catalog", flags: "--warm-up 0s --duration 30s --grace 60s --catalog-time 100ms --hanging-catalog",
			summary: "Nothing is cached, catalog queries are very slow, and those of one database hang",
		},
		{name: "stall", flags: "--login-time 200ms --stall 3s", summary: "Logins are slow, and the server stops answering once"},
		{name: "queue", flags: queue, summary: "More calls are in progress than there are connections"},
		{name: "queue-failover", flags: queue + " --failover-hosts", summary: "As `queue`, with a failover host"},
		{
			name: "reconnect", flags: "--reconnect --warm-up 0s --duration 30s --grace 60s --compile-time 100ms", repeatWithTrust: true,
			summary: "All tenants reconnect to a new node under load",
		},
		{
			name: "deployment", flags: "--deployers 16 --migrations 0 --duration 30s --grace 60s", repeatWithTrust: true,
			summary: "A deployment alters five procedures in every database",
		},
		{name: "ten-nodes", flags: steady + " --bucket-login --nodes 10 --rate 200", summary: "As `bucket-login`, on ten nodes, at about half the rate"},
		{
			// With more connected tenants, the search for a free source port overloads two cores.
			name: "120-buckets", flags: "--buckets 120 --tenants 30000 --connected 2500 --connections 20 --rate 150 --warm-up 90s --lock-times",
			summary: "Each bucket has 250 tenants and its own limit. Most tenants log in for each call",
		},
	}
}

// withTrust returns a copy of v that runs with --trust, so that the nodes read no stored code.
func (v variant) withTrust() variant {
	v.name, v.flags, v.summary, v.trust = v.name+"-trust", v.flags+" --trust", "The floor for `"+v.name+"`: no stored code is read", true
	return v
}

// withBinary returns a copy of v for --compare, which runs the Sluice binary at path.
func (v variant) withBinary(path string) variant {
	v.name, v.summary, v.sluice = comparedVariant, "As `"+v.name+"`, with the binary `"+filepath.Base(path)+"`", path
	return v
}

// baseline returns the run with which the variants are compared. It has no caches to fill, so it is short.
func baseline(o options) variant {
	o.warmUp, o.duration, o.stall, o.queue = min(o.warmUp, time.Second), min(o.duration, 10*time.Second), 0, 0
	o.hangingCatalog, o.reconnect, o.lockTimes, o.deployers = false, false, false, 0
	o.loginTime = 0 // all logins precede the load
	return variant{name: "direct", summary: "No Sluice: each tenant has a server connection", direct: true, options: o}
}

func (v variant) workload() workload {
	return workload{name: v.name, call: mixedCall, layout: layout{
		databases: perTenant, mixedDrivers: true, executeOnly: v.bucketLogin, failoverHosts: v.failoverHosts, nodes: v.nodes, buckets: v.buckets,
	}}
}

type operationKind int

const (
	lookup operationKind = iota
	insert
	procedure
	slowQuery
)

// An operation is the statement or procedure of one call.
type operation struct {
	kind          operationKind
	text          string
	transactional bool // runs in a transaction, even if the driver's default is autocommit
}

func (k operationKind) writes() bool { return k == insert || k == procedure }

const (
	// callParam is the RPC parameter that tells the server the number of a tenant's call. A batch has
	// no parameters, so it carries the tenant's and the call's numbers in a comment, batchLabel.
	callParam  = "@call"
	batchLabel = " /* tenant %d call %d */"

	lookupText    = "SELECT DB_NAME() FROM dbo.orders WHERE id = " + callParam
	insertText    = "INSERT dbo.orders (quantity) VALUES (" + callParam + ")"
	slowQueryText = "SELECT MAX(DB_NAME()) FROM dbo.audit WHERE id <= " + callParam

	slowQueryTime = 500 * time.Millisecond
)

// operationOf returns the operation that c.choice selects. Of all calls, 30% are INSERTs, 20% run a
// procedure, 0.5% are slow queries, and the rest are lookups. A third of the INSERTs and procedure
// calls ask for a transaction.
func operationOf(c call) operation {
	switch permille := 1000 * c.choice / procedures; {
	case permille < 300:
		return operation{insert, insertText, c.choice%3 == 0}
	case permille < 500:
		return operation{procedure, "dbo." + procedureName(c.procedure), c.choice%3 == 0}
	case permille < 505:
		return operation{kind: slowQuery, text: slowQueryText}
	default:
		return operation{kind: lookup, text: lookupText}
	}
}

// skewedProcedure chooses a procedure by Zipf's law: the first 13 of 200 get half of the calls.
func skewedProcedure(r *rand.Rand) int { return int(math.Pow(procedures+1, r.Float64())) - 1 }

func mixedCall(t *tenant, c call) error {
	t.calls++
	op := operationOf(c)
	err := t.driver.perform(t, op)
	if err == nil && op.kind.writes() {
		t.acknowledged = append(t.acknowledged, t.calls)
	}
	return err
}

const auditTrigger = "CREATE TRIGGER dbo.orders_audit ON dbo.orders AFTER INSERT, UPDATE AS SET NOCOUNT ON; INSERT dbo.audit SELECT id, SUSER_SNAME() FROM inserted"

// tenantObjects returns the batches that create the tables, the trigger and the procedures of a
// template database. Only the procedures that a deployment alters are created. The others exist
// only in scripted responses, because the embedded engine would take seconds to create them all.
func tenantObjects(revision int) []string {
	batches := []string{
		"CREATE TABLE dbo.orders (id int IDENTITY PRIMARY KEY, quantity int NOT NULL)",
		"CREATE TABLE dbo.lines (id int NOT NULL, quantity int NOT NULL)",
		"CREATE TABLE dbo.audit (id int NOT NULL, login nvarchar(128) NOT NULL)",
		auditTrigger,
	}
	for i := range deployedProcedures {
		batches = append(batches, "CREATE "+procedureDefinition(i, revision))
	}
	return batches
}

// procedureDefinition returns a procedure's text. In revision n, the first n procedures are altered.
func procedureDefinition(i, revision int) string {
	step := 1
	if i < revision {
		step = 2
	}
	return fmt.Sprintf(`PROCEDURE dbo.%s @call int, @tenant int AS
SET NOCOUNT ON;
CREATE TABLE #work (quantity int);
INSERT #work SELECT quantity FROM dbo.lines WHERE id = @call;
UPDATE dbo.orders SET quantity = quantity + %d WHERE id = @call;
SELECT DB_NAME()`, procedureName(i), step)
}
