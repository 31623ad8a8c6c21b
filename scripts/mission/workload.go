package main

import (
	"fmt"
	"math"
	"strings"
)

// procedures is the number of different procedures that tenants call.
const procedures = 200

// A workload is what tenants do, and how their data is laid out.
type workload struct {
	name    string
	summary string
	// manualCommit is autocommit off: the tenant begins a transaction when it
	// connects, and every commit begins the next.
	manualCommit bool
	// dropsOverdueCalls omits the calls that become due while the tenant waits for an earlier one.
	dropsOverdueCalls bool
	// call sends the requests of one call, apart from the commit.
	call   func(t *tenant, c call) error
	layout layout
}

// layout describes the deployment that a workload runs on. It sets the number of nodes, buckets and
// databases, and whether each tenant has its own schema or login. It also selects the tenants'
// permissions and drivers, the query time, and whether buckets have failover_hosts.
//
// In the zero value, all tenants share one node, bucket, database, schema and login.
type layout struct {
	ownSchema   bool
	executeOnly bool // the tenants' login cannot read definitions; the bucket's login can
	ownLogin    bool
	databases   int // number of tenant databases, with pool.share_databases; 0: one
	nodes       int // number of nodes; 0: one
	buckets     int // number of buckets; 0: one. Tenants are routed to them by login.
	// halfLoad makes queries take so long that half of the connections are in use.
	halfLoad bool
	// mixedDrivers gives each tenant one of the imitated drivers.
	mixedDrivers  bool
	failoverHosts bool
	serverTLS     bool
	bucketLogin   bool // the bucket has a login, although tenants can read definitions
	inspect       bool // pool.inspect_transactions
	console       bool // the nodes accept console commands with adminToken
	guide         bool // the nodes have the configuration of docs/aws.md
	tables        bool // see tableSession
	lockQueues    bool // the server has the contended tables, blocks their readers, and reports lock waits

	editedAccounts int // additional accounts of the legacy workload, for long edits
}

const (
	perTenant  = math.MaxInt // value of layout.databases: one for each tenant
	fleetNodes = 10
)

func workloads() []workload {
	return []workload{
		{name: "select", summary: "one parameterized `SELECT`, autocommit on", call: read},
		{name: "transaction", summary: "autocommit off: `SELECT`, `UPDATE` of a table with a trigger, commit", manualCommit: true, call: readThenWrite},
		{name: "procedures", summary: "autocommit off: `SELECT`, one of 200 procedures, commit", manualCommit: true, call: readThenProcedure},
		{name: "schemas", summary: "as `transaction`, but every tenant names a schema of its own", manualCommit: true, call: readThenWrite, layout: layout{ownSchema: true}},
		{name: "execute-only", summary: "as `procedures`, with a login that cannot read definitions; the bucket's login can", manualCommit: true, call: readThenProcedure, layout: layout{executeOnly: true}},
		{name: "100-databases", summary: "as `select`, with one login and 100 databases", call: readInDatabase, layout: layout{databases: 100}},
		{name: "databases", summary: "as `select`, with one login and a database per tenant", call: readInDatabase, layout: layout{databases: perTenant}},
		{name: "logins", summary: "as `select`, with a login per tenant", call: read, layout: layout{ownLogin: true}},
		{name: "fleet-databases", summary: "as `select`, with one login, 30 databases and ten nodes", call: readInDatabase, layout: layout{databases: 30, nodes: fleetNodes}},
		{name: "fleet-half-load", summary: "as `select`, with ten nodes and queries that keep half of the connections busy", call: read, layout: layout{nodes: fleetNodes, halfLoad: true}},
	}
}

func read(t *tenant, _ call) error {
	return t.expectOwnName(t.executeSQL("SELECT name FROM " + t.schema + ".orders WHERE tenant = @tenant"))
}

// readInDatabase reads the tenant's row, and checks that the query ran in the tenant's database.
// All tenants' rows are stored in one database.
func readInDatabase(t *tenant, _ call) error {
	r, err := t.executeSQL("SELECT name + N' in ' + DB_NAME() FROM " + database + ".dbo.orders WHERE tenant = @tenant")
	return t.expect(tenantName(t.id)+" in "+t.database, r, err)
}

func readThenWrite(t *tenant, c call) error {
	if err := read(t, c); err != nil {
		return err
	}
	_, err := t.executeSQL("UPDATE " + t.schema + ".orders SET quantity = quantity + 1 WHERE tenant = @tenant")
	if err == nil {
		t.uncommitted++
	}
	return err
}

func readThenProcedure(t *tenant, c call) error {
	if err := read(t, c); err != nil {
		return err
	}
	return t.expectOwnName(t.procedure("dbo." + procedureName(c.choice)))
}

// Names on the server.
const (
	database    = "app"
	appUser     = "app"
	catalogUser = "sluice"
	password    = "Mission-passw0rd"
)

func tenantName(id int) string { return fmt.Sprintf("tenant_%06d", id) }

func bucketName(i int) string { return fmt.Sprintf("bucket-%03d", i+1) }

func procedureName(i int) string { return fmt.Sprintf("order_step_%03d", i) }

// account holds a tenant's login, database, schema and driver.
type account struct {
	user, database, schema string
	serverName             string // in the login
	driver                 *driver
}

func (l layout) account(id int) account {
	a := account{user: appUser, database: database, schema: "dbo", driver: &driver{appName: "mission"}}
	if l.mixedDrivers {
		a.driver = driverOf(id)
	}
	if l.guide {
		a.serverName = guideAlias
	}
	if l.ownSchema {
		a.schema = tenantName(id)
	}
	if l.buckets > 1 {
		a.user = bucketName(id % l.buckets)
	}
	if l.ownLogin {
		a.user = tenantName(id)
	}
	if l.databases > 0 {
		a.database = tenantName(id % l.databases)
	}
	return a
}

// setup returns the batches that create the database's objects and rows. Tenants'
// schemas are not among them: see session.Execute.
func setup(tenants int) []string {
	batches := []string{
		"CREATE TABLE dbo.orders (tenant int NOT NULL PRIMARY KEY, name nvarchar(20) NOT NULL, quantity int NOT NULL)",
		"CREATE TABLE dbo.audit (tenant int NOT NULL, quantity int NOT NULL)",
		"CREATE TRIGGER dbo.orders_audit ON dbo.orders AFTER UPDATE AS SET NOCOUNT ON; INSERT dbo.audit SELECT tenant, quantity FROM inserted",
		"CREATE PROCEDURE dbo.check_tenant @tenant int AS IF @tenant < 0 THROW 60000, 'no such tenant', 1",
	}
	for i := range procedures {
		batches = append(batches, fmt.Sprintf(`CREATE PROCEDURE dbo.%s @tenant int, @quantity int = 0 AS
BEGIN
	SET NOCOUNT ON;
	EXEC dbo.check_tenant @tenant;
	IF @quantity > 0 UPDATE dbo.orders SET quantity = quantity + @quantity WHERE tenant = @tenant;
	SELECT name FROM dbo.orders WHERE tenant = @tenant;
END`, procedureName(i)))
	}
	var rows strings.Builder
	for id := range tenants {
		fmt.Fprintf(&rows, "INSERT dbo.orders VALUES (%d, N'%s', 0);\n", id, tenantName(id))
	}
	return append(batches, rows.String())
}
