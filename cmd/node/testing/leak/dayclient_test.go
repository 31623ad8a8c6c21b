package leak

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// shops are the clients' databases. Only the first has an audit trigger, so that the clients of
// the second share backends regardless of their host names.
var shops = []string{"shop1", "shop2"}

var shopSchema = []string{
	"CREATE TABLE orders (client int, n int) CREATE TABLE visits (client int, n int) CREATE TABLE invoices (paid int) " +
		"CREATE TABLE audit (client int, n int, host nvarchar(128)) CREATE TABLE tickets (id int IDENTITY, n int)",
	"CREATE PROC set_tenant @n int AS EXEC sp_set_session_context N'tenant', @n",
	"CREATE PROC set_info @n int AS DECLARE @b varbinary(128) = CAST(@n AS binary(4)) SET CONTEXT_INFO @b",
	"CREATE PROC sign_in @n int AS EXEC dbo.set_tenant @n",
	"CREATE PROC price @n int AS SELECT @n * 2",
	"CREATE PROC checkout @n int, @archive bit = 0 AS IF @archive = 1 EXEC archive.dbo.note @n ELSE SELECT @n",
	versionedProcedure("report", 0),
	lockingView,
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
	schema := slices.Clone(shopSchema)
	for _, o := range operations {
		schema = append(schema, o.procedure())
	}
	add("shop1", append(slices.Clone(schema), auditTrigger)...)
	add("shop2", schema...)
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
	form form // the form of all operations; "" for a random one each time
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

// connect logs in at a random node, unless the client's database is closed.
func (c *dayClient) connect() (err error) {
	c.conn.close()
	if c.usesDefaults() {
		c.shop = c.day.defaultShop
	}
	if c.shop != c.day.closedShop {
		c.conn, err = c.day.connect(pickRandom(c.r, c.day.nodes.all...), c.login())
	}
	return err
}

// runTask runs a random task.
func (c *dayClient) runTask() error {
	if !c.conn.open || c.r.IntN(20) == 0 {
		if err := c.connect(); err != nil || !c.conn.open {
			return err
		}
	}
	n := 1 + c.r.Int32N(1e6)
	switch kind := c.r.IntN(12); {
	case len(c.conn.history) == 1 && c.r.IntN(4) > 0: // the first task: transactions fill a cold node's pool
		return c.runRequests([]dayRequest{plainBatch("BEGIN TRAN"), batchOf("EXEC sign_in %d", n), c.endTransaction()})
	case kind == 0:
		return c.runRefusedLock()
	case kind < 5:
		return c.runRequests(c.stateTask(c.r.IntN(stateTasks), n))
	}
	return c.runRequests(c.statelessTask(n))
}

// runRequests runs a task. It reads the session state before and after, because other clients have
// used the pool since the last task.
func (c *dayClient) runRequests(task []dayRequest) error {
	state := plainBatch("SELECT CONCAT(DB_NAME(), N' ', @@LANGUAGE, N' ', @@LOCK_TIMEOUT, N' tenant=', CAST(SESSION_CONTEXT(N'tenant') AS int), " +
		"N' a=', CAST(SESSION_CONTEXT(N'a') AS int), N' b=', CAST(SESSION_CONTEXT(N'b') AS int), N' info=', CAST(SUBSTRING(CONTEXT_INFO(), 1, 4) AS int))")
	state.what = "read the session state"
	if err := c.conn.run(slices.Concat([]dayRequest{state}, task, []dayRequest{state})...); err != nil {
		return err
	}
	return c.conn.endDoubt()
}

func (c *dayClient) endTransaction() dayRequest {
	return plainBatch(pickRandom(c.r, "COMMIT", "COMMIT", "ROLLBACK"))
}

func resetRequest() dayRequest {
	r := requestOf("reset", func(c *tdstest.Client, _ int) error { return c.Batch("SELECT 1", tds.StatusReset) })
	r.reset = true
	return r
}

// statelessTask returns requests that leave only state that a node can restore.
func (c *dayClient) statelessTask(n int32) []dayRequest {
	write := func() []dayRequest { return c.send(pickRandom(c.r, opOrder, opOrder, opVisit), int32(c.id), n) }
	written := batchOf("SELECT CONCAT(N'audited host ', host) FROM audit WHERE client = %d AND n = %d UNION ALL "+
		"SELECT CONCAT(COUNT(*), N' orders') FROM orders WHERE client = %[1]d UNION ALL SELECT CONCAT(COUNT(*), N' visits') FROM visits WHERE client = %[1]d", c.id, n)
	written.what = "read the audit row and the row counts"
	begin, end := []dayRequest{plainBatch("BEGIN TRAN")}, []dayRequest{c.endTransaction()}
	switch c.r.IntN(7) {
	case 0:
		return c.call(n)
	case 1:
		return slices.Concat(c.call(n), c.call(n+1))
	case 2:
		return append([]dayRequest{resetRequest()}, c.call(n)...)
	case 3:
		return append(write(), written)
	case 4:
		return slices.Concat(c.send(opSetOption), c.send(opSetContext, pickRandom(c.r, "tenant", "a"), n))
	case 5:
		return slices.Concat(begin, c.call(n), c.call(n+1), end)
	}
	return append(slices.Concat(begin, c.call(n), write(), end), written)
}

const stateTasks = 9

// stateTask returns requests that may create state that pins, and then remove it. In some forms the
// state ends with the request that created it.
func (c *dayClient) stateTask(kind int, n int32) []dayRequest {
	lock, begin := fmt.Sprint("job", n, "-", c.id), []dayRequest{plainBatch("BEGIN TRAN")}
	var create, remove []dayRequest
	switch {
	case kind == 0:
		return slices.Concat(begin, c.send(opGetLock, lock, "Transaction"), c.call(n), []dayRequest{c.endTransaction()})
	case kind == 1:
		return slices.Concat(begin, c.send(opCreateTemp, n), []dayRequest{batchOf("ROLLBACK")})
	case kind == 2:
		create, remove = c.send(opCreateTemp, n), c.send(opDropTemp)
	case kind == 3:
		create, remove = c.send(opOpenCursor), c.send(opCloseCursor)
	case kind == 4:
		create, remove = c.send(opOpenKey), c.send(opCloseKey)
	case kind == 5: // a scope cannot undo the option of its caller
		create, remove = c.send(opIdentityInsert), []dayRequest{batchOf("SET IDENTITY_INSERT tickets OFF")}
	case kind == 6 && c.id == 1: // all sessions share the table's name
		create, remove = c.send(opCreateGlobal), c.send(opDropGlobal)
	default:
		create, remove = c.send(opGetLock, lock, "Session"), c.send(opReleaseLock, lock, "Session")
	}
	if c.r.IntN(6) == 0 && c.form == "" && kind != 4 { // a reset is not known to close keys
		remove = []dayRequest{resetRequest()}
	}
	return slices.Concat(create, c.call(n), remove)
}

// runRefusedLock asks for a lock that a direct connection holds.
func (c *dayClient) runRefusedLock() error {
	lock := fmt.Sprint("busy", c.id, "-", c.r.Uint32())
	rival, err := c.day.connect(nil, adminLogin(c.shop))
	if err != nil {
		return err
	}
	defer rival.close()
	if err := rival.run(batchOf("EXEC sp_getapplock '%s', 'Exclusive', 'Session'", lock)); err != nil {
		return err
	}
	if c.form != "" || c.r.IntN(4) > 0 {
		return c.runRequests(c.send(opGetLock, lock, "Session"))
	}
	computed := batchOf("DECLARE @name nvarchar(64) = LOWER('%s') EXEC sp_getapplock @name, 'Exclusive', 'Session', 0", lock)
	return c.runRequests([]dayRequest{computed})
}

// call calls a procedure that can run now.
func (c *dayClient) call(n int32) []dayRequest {
	name := pickRandom(c.r, "set_tenant", "set_info", "sign_in", "price", "checkout", "checkout", "report", "report")
	switch {
	case name == "report" && c.day.reportLocked:
		name = "price"
	case name == "checkout" && !c.day.archiveDown && c.r.IntN(2) == 0:
		return c.send(opArchive, n)
	}
	return c.send(callOf(name), n)
}
