package leak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// tableSchema is the stored code that reaches a client's #log in each possible way.
var tableSchema = []string{
	"CREATE TABLE numbers (n int PRIMARY KEY) INSERT numbers SELECT number FROM master..spt_values WHERE type = 'P' AND number < 400",
	"CREATE PROCEDURE readLog @p int AS SELECT COUNT(*), SUM(n) FROM #log WHERE n <> @p",
	"CREATE PROCEDURE writeLog @p int AS INSERT #log VALUES (@p) RETURN 3",
	"CREATE PROCEDURE nested @p int AS EXEC writeLog @p EXEC readLog 0",
	"CREATE PROCEDURE assembled @p int AS DECLARE @name char(4) = CHAR(35) + 'log' EXEC ('SELECT COUNT(*) FROM ' + @name)",
	"CREATE PROCEDURE shadow @p int AS CREATE TABLE #log (n int) INSERT #log VALUES (@p) SELECT n FROM #log",
	"CREATE PROCEDURE undo @p int AS BEGIN TRAN SAVE TRAN mark DELETE #log ROLLBACK TRAN mark COMMIT",
	"CREATE PROCEDURE unrelated @p int AS SELECT COUNT(*) FROM numbers WHERE n < @p",
	"CREATE PROCEDURE raiseA @p int AS UPDATE #a SET v = v + 1 WHERE k % 3 = @p % 3",
	"CREATE PROCEDURE giveUp @p int AS UPDATE #log SET n = n + 1 IF @p < 15 AND @@TRANCOUNT > 0 BEGIN ROLLBACK RETURN END SELECT COUNT(*) FROM #a",
	"CREATE PROCEDURE viaFunction @p int AS SELECT dbo.hasLog()",
	"CREATE SYNONYM logged FOR #log",
	"CREATE VIEW logState AS SELECT CASE WHEN OBJECT_ID('tempdb..#log') IS NULL THEN 0 ELSE 1 END AS present",
	"CREATE FUNCTION hasLog() RETURNS int AS BEGIN RETURN (SELECT present FROM logState) END",
}

var (
	tableProcedures = []string{"readLog", "writeLog", "nested", "assembled", "shadow", "undo", "unrelated", "raiseA", "giveUp", "viaFunction"}
	tableNames      = []string{"#a", "#Report", "[#odd name]"}

	// tablePauses end before, during and after the shorter delays with which a node saves tables.
	tablePauses = []time.Duration{0, 0, 0, 15 * time.Millisecond, 30 * time.Millisecond, 60 * time.Millisecond, 200 * time.Millisecond, 1100 * time.Millisecond}

	tableSettings = []string{
		"NOCOUNT ON", "NOCOUNT OFF", "TEXTSIZE 6", "TEXTSIZE 2147483647", "ROWCOUNT 2", "ROWCOUNT 0", "ROWCOUNT 0", "DATEFORMAT dmy", "DATEFORMAT ydm",
		"LANGUAGE Deutsch", "XACT_ABORT ON", "XACT_ABORT OFF", "ANSI_WARNINGS OFF", "ANSI_NULL_DFLT_OFF ON", "CONCAT_NULL_YIELDS_NULL OFF",
		"NUMERIC_ROUNDABORT ON", "NO_BROWSETABLE ON", "NO_BROWSETABLE OFF", "TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
		"TRANSACTION ISOLATION LEVEL REPEATABLE READ", "TRANSACTION ISOLATION LEVEL READ COMMITTED",
	}
)

// tableStep is a request of a script, and the pause before it.
type tableStep struct {
	dayRequest
	pause time.Duration
	slot  int // the prepared statement that the request returns, if its handle is set

	behindNode string // a batch that another connection sends directly to the server before the request
	// excusedError is a part of the text of the only error 50035 that the manual allows for the request, or "".
	excusedError string

	direct tdstest.Response
}

// tableScript is all that one connection does. It does not depend on the responses, except for handles, and
// shares no rows with other scripts.
type tableScript struct {
	r       *rand.Rand
	orders  string // the script's own ordinary table, whose trigger writes to #log
	version tds.Version
	mode    *commitMode // nil: autocommit
	steps   []tableStep
	// computes means that the script may run computed SQL. It then gets all its tables before each transaction.
	computes bool

	shapes   []*tableShape
	prepared []int      // the slots of the prepared statements that are still valid
	handles  [2][]int32 // by side and slot
}

func newTableScript(r *rand.Rand, number, actions int, version tds.Version) *tableScript {
	s := &tableScript{r: r, orders: fmt.Sprint("app1.dbo.orders", number), version: version, computes: number%3 == 0}
	if number%2 == 1 {
		modes := slices.DeleteFunc(slices.Clone(commitModes), func(m commitMode) bool { return m.version != version })
		s.mode = new(pickRandom(r, modes...))
		s.add(s.mode.off...)
	}
	s.createLog()
	for _, name := range tableNames[:1+r.IntN(len(tableNames))] {
		s.shapes = append(s.shapes, randomShape(r, name))
		s.batch("%s", s.shapes[len(s.shapes)-1].create())
		s.fill()
	}
	s.endTransaction(true)
	for range actions {
		pickRandom(r, tableActions...)(s)
		if s.mode != nil && r.IntN(3) > 0 {
			s.endTransaction(r.IntN(4) > 0)
		}
	}
	s.endTransaction(true)
	s.batch("SET ROWCOUNT 0 SET TEXTSIZE 2147483647")
	s.batch("%s", s.dump())
	s.batch("%s", s.dump()) // a recovered session repeats this one
	return s
}

// schema creates the script's ordinary tables. The trigger of one reaches only #log, that of another only #Report.
func (s *tableScript) schema() []string {
	name := strings.TrimPrefix(s.orders, "app1.dbo.")
	return []string{
		"CREATE TABLE " + name + " (id int IDENTITY(1000, 1) PRIMARY KEY, v int)",
		"CREATE VIEW " + name + "view AS SELECT v FROM " + name,
		"CREATE TRIGGER log_" + name + " ON " + name + " AFTER INSERT, UPDATE AS IF OBJECT_ID('tempdb..#log') IS NOT NULL INSERT #log SELECT v FROM inserted",
		"CREATE TABLE " + name + "plain (v int)",
		"CREATE TABLE " + name + "report (v int)",
		"CREATE TRIGGER report_" + name + " ON " + name + "report AFTER INSERT AS IF OBJECT_ID('tempdb..#Report') IS NOT NULL UPDATE #Report SET v = v + 1",
	}
}

// dump returns a batch that reads every table.
func (s *tableScript) dump() string {
	text := fmt.Sprintf("SELECT * FROM %[1]s SELECT * FROM %[1]splain SELECT * FROM %[1]sreport", s.orders)
	for _, name := range append([]string{"#log", "#copy"}, tableNames...) {
		text += fmt.Sprintf(" IF OBJECT_ID('tempdb..%[1]s') IS NOT NULL SELECT * FROM %[1]s", name)
	}
	return text
}

func (s *tableScript) add(requests ...dayRequest) {
	for _, a := range requests {
		pause := pickRandom(s.r, tablePauses...)
		if s.r.IntN(100) == 0 {
			pause = time.Minute // the longest delay
		}
		s.steps = append(s.steps, tableStep{dayRequest: a, pause: pause + time.Duration(s.r.Int64N(int64(pause/2)+1))})
	}
}

func (s *tableScript) batch(format string, args ...any) { s.add(batchOf(format, args...)) }

func (s *tableScript) rpc(what string, h tds.RPCHeader, params func(side int) []byte) {
	s.add(requestOf(what, func(c *tdstest.Client, side int) error { return c.RPC(h, params(side), 0) }))
}

func (s *tableScript) shape() *tableShape { return pickRandom(s.r, s.shapes...) }

func (s *tableScript) endTransaction(commit bool) {
	switch {
	case s.mode == nil:
	case commit:
		s.add(s.mode.commit...)
	default:
		s.add(s.mode.rollback...)
	}
}

// tableActions are what a script does at random. An action that is listed twice runs twice as often.
var tableActions = []func(*tableScript){
	(*tableScript).readTable, (*tableScript).readTable, (*tableScript).readTable,
	(*tableScript).readElsewhere, (*tableScript).readElsewhere, (*tableScript).readElsewhere,
	(*tableScript).write, (*tableScript).write, (*tableScript).write,
	(*tableScript).lastValues, (*tableScript).lastValues, (*tableScript).lastError, (*tableScript).lockThroughView,
	(*tableScript).transaction, (*tableScript).transaction, (*tableScript).lateUse, (*tableScript).lateUse, (*tableScript).lateUse,
	(*tableScript).lateRollback, (*tableScript).lateRollback,
	(*tableScript).fill, (*tableScript).recreate, (*tableScript).alter, (*tableScript).copyTable, (*tableScript).explicitIdentity,
	(*tableScript).indirect, (*tableScript).indirect, (*tableScript).call, (*tableScript).dynamic,
	(*tableScript).prepare, (*tableScript).execute, (*tableScript).execute,
	(*tableScript).set, (*tableScript).bulk, (*tableScript).rare,
}

func (s *tableScript) createLog() {
	s.batch("IF OBJECT_ID('tempdb..#log') IS NULL CREATE TABLE #log (n int NULL)")
}

func (s *tableScript) fill() {
	t := s.shape()
	columns, values := t.randomRow(s.r, fmt.Sprintf("(n * 37) %% 400 + %d", 400*s.r.IntN(50)))
	s.batch("INSERT %s (%s) SELECT %s FROM app1.dbo.numbers WHERE n < %d ORDER BY n", t.name, columns, values, pickRandom(s.r, 0, 2, 5, 5, 40))
}

func (s *tableScript) recreate() {
	at := s.r.IntN(len(s.shapes))
	name := s.shapes[at].name
	if s.r.IntN(3) == 0 { // fails if the table exists
		s.batch("%s", s.shapes[at].create())
		return
	}
	s.shapes[at] = randomShape(s.r, name)
	s.batch("%s", pickRandom(s.r, guardedDrop(name), "DROP TABLE "+name, "DROP TABLE IF EXISTS "+strings.ToUpper(name)))
	s.batch("%s", s.shapes[at].create())
	s.fill()
}

func (s *tableScript) alter() {
	s.batch(pickRandom(s.r,
		"ALTER TABLE %s ADD added varchar(5) NULL", "ALTER TABLE %s DROP COLUMN added", "ALTER TABLE %s ADD later int NOT NULL DEFAULT -1",
		"ALTER TABLE %s ALTER COLUMN added nvarchar(9) NULL", "CREATE INDEX [by v] ON %s (v)", "DROP INDEX [by v] ON %s",
	), s.shape().name)
}

func (s *tableScript) copyTable() {
	s.batch("%s SELECT * INTO #copy FROM %s", guardedDrop("#copy"), s.shape().name)
	s.batch("SELECT * FROM #copy")
}

// change returns a statement that writes to a #table, directly or through the trigger.
func (s *tableScript) change() string {
	t, n := s.shape(), s.r.IntN(20)
	columns, values := t.randomRow(s.r, fmt.Sprint(n))
	insert := fmt.Sprintf("INSERT %s (%s) VALUES (%s)", t.name, columns, values)
	return pickRandom(s.r, insert, insert, insert, insert,
		fmt.Sprintf("UPDATE %s SET v = v + 1 WHERE k %% 3 = %d", t.name, n%3),
		fmt.Sprintf("DELETE %s WHERE k %% 4 = %d", t.name, n%4),
		fmt.Sprintf(pickRandom(s.r, "TRUNCATE TABLE %s", "DELETE %s"), t.name),
		fmt.Sprintf("INSERT #log VALUES (%d), (%[1]d), (NULL)", n),
		fmt.Sprintf("INSERT %s (v) VALUES (%d)", s.orders, n),
		fmt.Sprintf("UPDATE %s SET v = v + %d", s.orders, n),
		fmt.Sprintf("INSERT %s%s VALUES (%d)", s.orders, pickRandom(s.r, "plain", "report"), n),
		fmt.Sprintf("INSERT %s SELECT MAX(v) FROM %s", pickRandom(s.r, "#log", s.orders+"plain"), t.name),
	)
}

func (s *tableScript) write() { s.batch("%s", s.change()) }

func (s *tableScript) query() string {
	return fmt.Sprintf(pickRandom(s.r,
		"SELECT * FROM %s", "SELECT * FROM %s", "SELECT COUNT(*), SUM(v), MAX(k) FROM %s", "SELECT IDENT_CURRENT('tempdb..%s')",
		"SELECT n, v FROM app1.dbo.numbers JOIN %s ON k = n ORDER BY n, v", "IF OBJECT_ID('tempdb..%s') IS NULL PRINT 'gone'",
	), s.shape().name)
}

func (s *tableScript) readTable() { s.batch("%s", s.query()) }

func (s *tableScript) readElsewhere() {
	s.batch("%s", pickRandom(s.r,
		"SELECT COUNT(*) FROM app1.dbo.numbers", "SELECT * FROM "+s.orders, "SELECT @@OPTIONS, @@TEXTSIZE, @@LANGUAGE, @@TRANCOUNT, DB_NAME()",
		"SELECT n, CAST('0123456789' AS varchar(max)), CAST('01/02/2024' AS datetime) FROM app1.dbo.numbers WHERE n < 4", "SELECT 1 / n FROM app1.dbo.numbers",
	))
}

func (s *tableScript) lastValues() {
	pickRandom(s.r, s.write, s.write, s.readTable, s.readElsewhere)()
	values := pickRandom(s.r, "@@ROWCOUNT", "@@ERROR", "@@IDENTITY", "SCOPE_IDENTITY()", "@@ROWCOUNT, @@ERROR, @@IDENTITY, SCOPE_IDENTITY()")
	s.batch("SELECT %s%s", values, pickRandom(s.r, "", ", COUNT(*) FROM #log", " SELECT COUNT(*) FROM #log"))
}

// lastError reads the number of an error, which may have come without the tables, in a statement that needs them.
func (s *tableScript) lastError() {
	s.batch("%s", pickRandom(s.r, "SELECT 1 / n FROM app1.dbo.numbers", "SELECT * FROM app1.dbo.missing", "SELECT missing FROM #log", "DROP TABLE #missing"))
	s.batch("%s", pickRandom(s.r,
		"SELECT @@ERROR, COUNT(*) FROM #log", "INSERT #log VALUES (@@ERROR)", "INSERT #log SELECT @@ERROR UNION ALL SELECT @@ERROR SELECT @@ERROR",
		"UPDATE #log SET n = @@ERROR WHERE n IS NULL", "EXEC app1.dbo.writeLog @@ERROR", "IF (SELECT COUNT(*) FROM #log) < @@ERROR PRINT 'fewer'",
		"WHILE @@ERROR <> 0 INSERT #log VALUES (1)", "BEGIN TRY INSERT #log VALUES (@@ERROR) END TRY BEGIN CATCH END CATCH", "EXEC ('INSERT #log VALUES (@@ERROR)')",
	))
}

// lockThroughView reads a view that has gained a lock hint without the node's knowledge. The transaction then runs without
// the tables, and cannot be released. The requests that follow are those that a restore inside it allows.
func (s *tableScript) lockThroughView() {
	view := s.orders + "view"
	alter := func(hint string) {
		s.add(batchOf("SELECT 1"))
		s.steps[len(s.steps)-1].behindNode = "ALTER VIEW " + strings.TrimPrefix(view, "app1.") + " AS SELECT v FROM " + s.orders + hint
	}
	s.endTransaction(true)
	s.batch("SELECT COUNT(*) FROM %s", view)
	s.endTransaction(true)
	alter(" WITH (UPDLOCK)")
	if s.mode == nil {
		s.batch("BEGIN TRAN")
	}
	s.batch("SELECT COUNT(*) FROM %s", view)
	for range 1 + s.r.IntN(3) {
		s.batch("%s", pickRandom(s.r, s.query(), "UPDATE #log SET n = n + 1", "DELETE #log WHERE n % 2 = 0", "DELETE "+s.shape().name, "DROP TABLE #log"))
	}
	if commit := s.r.IntN(2) == 0; s.mode != nil {
		s.endTransaction(commit)
	} else {
		s.batch("IF @@TRANCOUNT > 0 %s", map[bool]string{true: "COMMIT", false: "ROLLBACK"}[commit])
	}
	alter("")
	s.batch("%s", s.dump())
	s.createLog()
}

// transaction begins with a read that needs no #table, so that a node must restore them late.
func (s *tableScript) transaction() {
	if s.mode == nil {
		s.batch("BEGIN TRAN")
	}
	s.readElsewhere()
	for range s.r.IntN(3) {
		pickRandom(s.r, s.write, s.write, s.readTable, s.call, s.execute, func() { s.batch("DROP TABLE %s", s.shape().name) })()
	}
	if s.mode != nil {
		s.endTransaction(false)
	} else {
		s.batch("IF @@TRANCOUNT > 0 ROLLBACK %s", pickRandom(s.r, "", s.query()))
	}
	s.readTable()
}

// lateUse begins with a write that needs no #table. Savepoints and rollbacks then undo some of the node's restores.
func (s *tableScript) lateUse() {
	if s.mode == nil {
		s.batch("BEGIN TRAN")
	}
	s.batch("INSERT %splain VALUES (1)", s.orders)
	use := func() {
		for range s.r.IntN(3) {
			pickRandom(s.r, s.write, s.write, s.fill, s.readTable, s.readElsewhere, s.call, s.execute, s.lastValues, s.recreate, s.indirect)()
		}
	}
	use()
	if s.r.IntN(2) == 0 {
		s.batch("IF @@TRANCOUNT > 0 SAVE TRAN late")
		use()
		s.batch("IF @@TRANCOUNT > 0 ROLLBACK TRAN late")
		use()
	}
	if commit := s.r.IntN(2) == 0; s.mode != nil {
		s.endTransaction(commit)
	} else {
		s.batch("IF @@TRANCOUNT > 0 %s", map[bool]string{true: "COMMIT", false: "ROLLBACK"}[commit])
	}
	s.readTable()
}

// lateRollback begins like lateUse, and then sends a batch that uses a table after its ROLLBACK.
func (s *tableScript) lateRollback() {
	const (
		rollback = "IF @@TRANCOUNT > 0 ROLLBACK "
		handler  = "BEGIN TRY PRINT 1 / %d END TRY BEGIN CATCH " + rollback + "%s END CATCH"
	)
	if s.mode == nil {
		s.batch("BEGIN TRAN")
	}
	s.batch("INSERT %splain VALUES (2)", s.orders)
	if s.r.IntN(2) == 0 {
		s.write()
	}
	name, excused := s.shape().name, ""
	use := pickRandom(s.r, "SELECT * FROM "+name, "UPDATE "+name+" SET v = v + 1", "INSERT #log VALUES (7)")
	guardedUse := "IF OBJECT_ID('tempdb.." + name + "') IS NOT NULL DELETE " + name
	switch s.r.IntN(8) {
	case 0, 1, 2:
		s.batch(rollback+"%s", pickRandom(s.r, use, guardedUse, s.change(), "SELECT * FROM app1.dbo.logged", "EXEC app1.dbo."+s.procedure("assembled")+" 1"))
	case 3, 4, 5:
		s.batch(handler, 1, use)
	case 6:
		s.batch(handler, 0, use)
		excused = "may have run only in part, because its rollback has removed saved temporary tables"
	case 7:
		s.batch(handler, s.r.IntN(2), guardedUse)
		excused = "was not run, because a rollback could remove or change the client's saved temporary tables"
	}
	s.steps[len(s.steps)-1].excusedError = excused
	if s.mode == nil {
		s.batch("IF @@TRANCOUNT > 0 COMMIT")
	}
	s.endTransaction(true)
	s.readTable()
}

func (s *tableScript) explicitIdentity() {
	t := s.shape()
	if t.identity == "" {
		return
	}
	columns, values := t.randomRow(s.r, fmt.Sprint(s.r.IntN(9000)))
	s.batch("SET IDENTITY_INSERT %s ON", t.name)
	s.batch("INSERT %s (%s, id) VALUES (%s, %d)", t.name, columns, values, s.r.IntN(600)-300)
	s.batch("SET IDENTITY_INSERT %s OFF", t.name)
}

// indirect sends a plain read that depends on #log without naming it.
func (s *tableScript) indirect() {
	s.batch("%s", pickRandom(s.r, "SELECT * FROM app1.dbo.logged", "SELECT present FROM app1.dbo.logState", "SELECT app1.dbo.hasLog()"))
}

// procedure returns the name of a procedure that the script may call.
func (s *tableScript) procedure(name string) string {
	if name == "assembled" && !s.computes {
		return "readLog"
	}
	return name
}

func (s *tableScript) call() {
	name, n := "app1.dbo."+s.procedure(pickRandom(s.r, tableProcedures...)), s.r.Int32N(50)
	if s.r.IntN(2) == 0 {
		s.batch("EXEC %s %d", name, n)
		return
	}
	s.rpc("RPC "+name, tds.RPCHeader{Name: name}, func(int) []byte { return intParam(n, 0) })
}

// statement returns a text of at most 4,000 characters for dynamic SQL or a prepared statement.
func (s *tableScript) statement() string {
	return pickRandom(s.r, s.query(), s.change(), "SELECT COUNT(*) FROM app1.dbo.numbers", "CREATE TABLE #inner (n int) SELECT * FROM #inner")
}

func (s *tableScript) dynamic() {
	text := s.statement()
	if s.r.IntN(2) == 0 {
		s.rpc("sp_executesql "+text, tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, func(int) []byte { return textParam(text) })
		return
	}
	quoted := "N'" + strings.ReplaceAll(text, "'", "''") + "'"
	form := pickRandom(s.r, "EXEC (%s)", "DECLARE @text nvarchar(max) = REPLACE(%s, '#', CHAR(35)) EXEC (@text)")
	if !s.computes {
		form = "EXEC (%s)"
	}
	s.batch(form, quoted)
}

func (s *tableScript) prepare() {
	text, slot := s.statement(), len(s.handles[0])
	params := slices.Concat(nullParam(tds.ParamByRef), textParam("@p int"), textParam(text), intParam(1, 0))
	procedure := pickRandom(s.r, tds.ProcPrepare, tds.ProcPrepExec)
	s.rpc(procedure.String()+" "+text, tds.RPCHeader{ProcID: procedure}, func(int) []byte { return params })
	step := &s.steps[len(s.steps)-1]
	step.handle, step.slot = true, slot
	s.handles[0], s.handles[1], s.prepared = append(s.handles[0], 0), append(s.handles[1], 0), append(s.prepared, slot)
}

func (s *tableScript) execute() {
	if len(s.prepared) == 0 {
		s.prepare()
	}
	slot := pickRandom(s.r, s.prepared...)
	s.add(requestOf(fmt.Sprint("sp_execute of statement ", slot), func(c *tdstest.Client, side int) error {
		if s.handles[side][slot] == 0 {
			return c.Batch("PRINT 'not prepared'", 0)
		}
		return c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, append(intParam(s.handles[side][slot], 0), intParam(1, 0)...), 0)
	}))
}

func (s *tableScript) set() { s.batch("SET %s", pickRandom(s.r, tableSettings...)) }

func (s *tableScript) bulk() {
	s.createLog()
	s.batch("INSERT BULK #log (n int)")
	rows := tds.AppendColMetadata(nil, []tds.Column{{Name: "n", Flags: tds.ColNullable, Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}}, s.version)
	rows = tds.Done{}.Append(append(rows, byte(tds.TokenRow), 4, 9, 0, 0, 0), s.version)
	s.add(requestOf("bulk rows", func(c *tdstest.Client, _ int) error { return c.Send(tds.PacketBulkLoad, 0, rows) }))
}

// rare does one of the things that end tables or handles, that only describe a table, or that pin a client for a while.
func (s *tableScript) rare() {
	switch s.r.IntN(8) {
	case 0:
		s.batch("DROP TABLE #log")
		s.indirect()
		s.write()
		s.createLog()
	case 1:
		s.prepared = nil
		s.batch("USE %s", pickRandom(s.r, "app2", "app2", "tempdb"))
		s.readTable()
		s.batch("USE app1")
	case 2:
		s.batch("DECLARE walk CURSOR FOR SELECT k FROM %s ORDER BY k OPEN walk", s.shape().name)
		s.batch("FETCH NEXT FROM walk CLOSE walk DEALLOCATE walk")
	case 3:
		s.prepared = nil
		setting := pickRandom(s.r, "ANSI_PADDING", "ANSI_NULLS", "QUOTED_IDENTIFIER")
		s.batch("SET %s OFF", setting)
		s.recreate()
		s.batch("SET %s ON", setting)
	case 4:
		s.batch("DECLARE @h int EXEC sp_prepare @h OUTPUT, NULL, N'SELECT * FROM %s', 1 EXEC sp_unprepare @h", s.shape().name)
	case 5:
		s.batch("EXEC sp_describe_first_result_set N'SELECT k, v FROM %s'", s.shape().name)
	case 6:
		s.batch("SET FMTONLY ON")
		s.batch("SELECT * FROM %s", s.shape().name)
		s.batch("SET FMTONLY OFF")
	case 7:
		if s.mode != nil {
			return
		}
		s.prepared = nil
		s.add(requestOf("reset", func(c *tdstest.Client, _ int) error { return c.Batch(s.dump(), tds.StatusReset) }))
		s.createLog()
		for _, t := range s.shapes {
			s.batch("%s", t.create())
		}
	}
}
