package leak

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// shops are the clients' databases. Only the first has an audit trigger, so that the clients of
// the second share backends regardless of their host names.
var shops = []string{"shop1", "shop2"}

var shopSchema = []string{
	"CREATE TABLE orders (client int, n int) CREATE TABLE visits (client int, n int) CREATE TABLE invoices (paid int) " +
		"CREATE TABLE audit (client int, n int, host nvarchar(128))",
	"CREATE PROC set_tenant @n int AS EXEC sp_set_session_context N'tenant', @n",
	"CREATE PROC set_info @n int AS DECLARE @b varbinary(128) = CAST(@n AS binary(4)) SET CONTEXT_INFO @b",
	"CREATE PROC sign_in @n int AS EXEC dbo.set_tenant @n",
	"CREATE PROC price @n int AS SELECT @n * 2",
	"CREATE PROC checkout @n int, @archive bit = 0 AS IF @archive = 1 EXEC archive.dbo.note @n ELSE SELECT @n",
	versionedProcedure("report", 0),
}

const auditTrigger = "CREATE TRIGGER audit_orders ON orders AFTER INSERT AS INSERT audit SELECT client, n, HOST_NAME() FROM inserted"

// versionedProcedure defines a procedure whose versions leave different session state.
func versionedProcedure(name string, version int) string {
	effect := []string{"", "EXEC sp_set_session_context N'a', @n ", "EXEC sp_set_session_context N'b', @n "}[version%3]
	return fmt.Sprintf("CREATE OR ALTER PROC %s @n int AS %sSELECT %d", name, effect, version)
}

// install creates the logins and the application, and backs up each database under its name.
func (d *day) install() {
	script := []string{fmt.Sprintf("CREATE LOGIN app WITH PASSWORD = '%s', DEFAULT_DATABASE = shop1; CREATE LOGIN reader WITH PASSWORD = '%[1]s'", nodetest.Password)}
	add := func(database string, schema ...string) {
		script = append(append(script, "USE "+database), schema...)
		if d.executeOnly {
			script = append(script, "DENY VIEW DEFINITION TO app")
		}
		script = append(script, fmt.Sprintf("BACKUP DATABASE %s TO DISK = '%[1]s'", database))
	}
	add("shop1", append(slices.Clone(shopSchema), auditTrigger)...)
	add("shop2", shopSchema...)
	add("archive", versionedProcedure("note", d.r.IntN(3)))
	d.admin(bypass, script...)
}

// dayClient is an application's connection. It reads only its own rows, so its responses do not
// depend on the order in which clients run.
type dayClient struct {
	day  *day
	id   int
	shop string
	r    *rand.Rand
	conn dayConn
}

func (c *dayClient) login() tds.Login7 {
	l := tds.Login7{UserName: "app", Password: c.day.appPassword, AppName: "shop", HostName: fmt.Sprint("host", c.id)}
	if !c.usesDefaults() {
		l.Database, l.Language = c.shop, "us_english"
	}
	return l
}

// usesDefaults reports whether the client relies on its login's default database and language.
func (c *dayClient) usesDefaults() bool { return *flagDayDefaults && c.id%3 == 0 }

// runTask runs a random task. It reads the session state before and after, because other
// clients have used the pool since the last task.
func (c *dayClient) runTask() (err error) {
	if !c.conn.open || c.r.IntN(20) == 0 {
		c.conn.close()
		if c.usesDefaults() {
			c.shop = c.day.defaultShop
		}
		if c.shop == c.day.closedShop {
			return nil
		}
		if c.conn, err = c.day.connect(viaNode, c.login()); err != nil {
			return err
		}
	}
	state := comparedRequest{what: "read the session state", send: batchOf("SELECT CONCAT(DB_NAME(), N' ', @@LANGUAGE, N' tenant=', CAST(SESSION_CONTEXT(N'tenant') AS int), " +
		"N' a=', CAST(SESSION_CONTEXT(N'a') AS int), N' b=', CAST(SESSION_CONTEXT(N'b') AS int), N' info=', CAST(SUBSTRING(CONTEXT_INFO(), 1, 4) AS int))").send}
	return c.conn.run(slices.Concat([]comparedRequest{state}, c.task(), []comparedRequest{state})...)
}

func (c *dayClient) task() []comparedRequest {
	n := 1 + c.r.Int32N(1e6)
	write := batchOf("INSERT %s VALUES (%d, %d)", pickRandom(c.r, "orders", "orders", "visits"), c.id, n)
	written := batchOf("SELECT CONCAT(N'audited host ', host) FROM audit WHERE client = %d AND n = %d UNION ALL "+
		"SELECT CONCAT(COUNT(*), N' orders') FROM orders WHERE client = %[1]d UNION ALL SELECT CONCAT(COUNT(*), N' visits') FROM visits WHERE client = %[1]d", c.id, n)
	written.what = "read the audit row and the row counts"
	begin, end := batchOf("BEGIN TRAN"), batchOf("%s", pickRandom(c.r, "COMMIT", "COMMIT", "ROLLBACK"))
	reset := comparedRequest{what: "reset", send: func(c *tdstest.Client, _ int) error { return c.Batch("SELECT 1", tds.StatusReset) }}
	if len(c.conn.history) == 1 && c.r.IntN(4) > 0 { // the first task: transactions fill a cold node's pool
		return []comparedRequest{begin, batchOf("EXEC sign_in %d", n), end}
	}
	return pickRandom(c.r,
		[]comparedRequest{c.call(n)},
		[]comparedRequest{c.call(n), c.call(n + 1)},
		[]comparedRequest{reset, c.call(n)},
		[]comparedRequest{write, written},
		[]comparedRequest{begin, c.call(n), c.call(n + 1), end},
		[]comparedRequest{begin, c.call(n), write, end, written},
	)
}

// call calls a procedure that can run now, in a batch or as an RPC.
func (c *dayClient) call(n int32) comparedRequest {
	name := pickRandom(c.r, "set_tenant", "set_info", "sign_in", "price", "checkout", "checkout", "report", "report")
	switch {
	case name == "report" && c.day.reportLocked:
		name = "price"
	case name == "checkout" && !c.day.archiveDown && c.r.IntN(2) == 0:
		return batchOf("EXEC checkout %d, @archive = 1", n)
	}
	if c.r.IntN(2) == 0 {
		return batchOf("EXEC %s %d", name, n)
	}
	return comparedRequest{what: fmt.Sprintf("RPC dbo.%s %d", name, n), send: func(c *tdstest.Client, _ int) error {
		return c.RPC(tds.RPCHeader{Name: "dbo." + name}, intParam(n, 0), 0)
	}}
}
