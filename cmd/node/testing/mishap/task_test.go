package mishap

import (
	"math/rand/v2"
	"slices"
)

// think is a step in which a user types for some seconds.
const think kind = "a pause"

// A step is a statement of a task. Its text can contain these placeholders:
//
//	{row}     the key of the row that the step stores: the desk, the job and the step
//	{own}     a suffix that is unique to the job
//	{result}  the value of the job's latest query, or 0 if that has failed
//	{host}    the desk's host name
type step struct {
	kind    kind
	text    string
	result  resultType
	excuse  int32 // an error of the node that the step may get without a stall
	state   bool  // it changes session state that the node cannot supply if the step is skipped
	guarded bool  // the program omits it if the result is missing
}

// A resultType says how a step's result is compared with that of a direct connection.
type resultType int

const (
	noResult resultType = iota
	sameValue
	anyValue
	ownNumber // it differs between servers, but is constant for a connection
	identity  // it differs between servers, and does not exist after a failed insert
)

// A task is what a program does for one action of its user. With autocommit off, it is one transaction.
type task struct {
	name  string
	steps []step
	only  commitMode // zero for both
}

type commitMode int

const (
	automatic commitMode = iota + 1
	manual
)

func newTask(name string, steps ...step) task { return task{name: name, steps: steps} }

func (t task) in(m commitMode) task {
	t.only = m
	return t
}

func (t task) onlyReads() bool {
	return !slices.ContainsFunc(t.steps, func(s step) bool { return s.kind != read })
}

func fetch(r resultType, text string) step { return step{kind: read, text: text, result: r} }
func ask(text string) step                 { return fetch(sameValue, text) }
func change(text string) step              { return step{kind: write, text: text} }

// save stores a value, together with the session state.
func save(expression string) step {
	return change("INSERT entries SELECT {row}, CONCAT(" + expression + ", N' ', " + optionValues + ", N' ', CAST(SESSION_CONTEXT(N'clerk') AS nvarchar(20)))")
}

func (s step) excusing(number int32) step {
	s.excuse = number
	return s
}

func (s step) after(prefix string) step {
	s.text = prefix + " " + s.text
	return s
}

const (
	rowColumns   = "desk int, job int, step int"
	rowParams    = "@desk int, @job int, @step int"
	optionValues = "@@DATEFIRST, N' ', MONTH(CAST('03/04/2027' AS datetime)), N' ', @@OPTIONS & 520"
	ownOrder     = "(SELECT CONCAT(desk, N'/', job) FROM orders WHERE id = "

	// storedRows returns each row's key and value, with an equals sign between them.
	storedRows = `SELECT CAST(CONCAT(desk, N', ', job, N', ', step, N'=', value) AS nvarchar(400)) FROM (
		SELECT * FROM entries UNION ALL SELECT * FROM notes UNION ALL SELECT desk, job, step, N'order' FROM orders) AS stored`
)

var officeSchema = []string{
	"CREATE TABLE entries (" + rowColumns + ", value nvarchar(200))",
	"CREATE TABLE notes (" + rowColumns + ", value nvarchar(200))",
	"CREATE TABLE orders (id int IDENTITY(7, 1), " + rowColumns + ")",
	"CREATE TABLE alerts (id int IDENTITY, n int)",
	"CREATE TABLE prices (id int PRIMARY KEY, price int, balance int, users int)",
	"INSERT prices VALUES (1, 100, 5, 6), (2, 200, 7, 8)",
	"CREATE PROCEDURE dbo.save_entry " + rowParams + " AS BEGIN TRY INSERT entries VALUES (@desk, @job, @step, N'saved') END TRY " +
		"BEGIN CATCH INSERT alerts VALUES (@@SPID) END CATCH",
	"CREATE PROCEDURE dbo.check_stock @n int AS SET NOCOUNT ON IF @n < 0 INSERT alerts VALUES (@n)",
	"CREATE PROCEDURE dbo.sign_on @clerk nvarchar(20) AS EXEC sp_set_session_context N'clerk', @clerk",
	"CREATE FUNCTION dbo.local_date(@d datetime) RETURNS char(10) AS BEGIN RETURN CONVERT(char(10), @d, 111) END",
	`CREATE PROCEDURE dbo.search AS DECLARE @day char(10), @sql nvarchar(400) SET @day = dbo.local_date('20200301')
		SET @sql = 'SELECT CONCAT(price, N''' + @day + ''') FROM prices ORDER BY id' EXEC sp_executesql @sql`,
}

var (
	typing     = step{kind: think}
	readPrice  = ask("SELECT price FROM prices WHERE id = 1")
	lockPrice  = step{kind: lock, text: "SELECT price FROM prices WITH (UPDLOCK) WHERE id = 1", result: sameValue}
	saveResult = save("N'{result}'")
	debit      = save("N'debit'")
	addOrder   = change("INSERT orders (desk, job, step) VALUES ({row})")
	addLine    = save(ownOrder + "{result})")
	checkStock = change("EXEC dbo.check_stock 5")
	fetchSPID  = fetch(ownNumber, "SELECT @@SPID")
	countUsers = ask("SELECT COUNT(*) FROM master..sysprocesses WHERE hostname = N'{host}'").excusing(listOfUsers)

	plainRead = newTask("browses", ask("SELECT price FROM prices ORDER BY id"))
	workTable = useTable("work_{own}")
	keptTable = newTask("creates a table unless it exists", change("IF OBJECT_ID('kept') IS NULL CREATE TABLE kept (id int)"))

	// newWork is what a program does after a stall. The statements differ, so that none repeats a skipped one.
	newWork = []task{
		newTask("saves an entry", readPrice, saveResult),
		newTask("saves a note", readPrice, change("INSERT notes VALUES ({row}, N'{result}')")),
	}

	sqlrddStartUp = newTask("starts as SQLRDD does",
		fetch(anyValue, "select cast( @@spid as numeric )"),
		fetch(anyValue, "SELECT login_time FROM master.dbo.sysprocesses WHERE spid = @@SPID"))
)

func useTable(name string) task {
	return newTask("uses the table "+name,
		change("SELECT id, price INTO "+name+" FROM prices"), typing, ask("SELECT SUM(price) FROM "+name), change("DROP TABLE "+name))
}

func applicationLock(owner string) step {
	text := "DECLARE @r int EXEC @r = sp_getapplock 'record_{own}', 'Exclusive', '" + owner + "' SELECT @r + 10"
	return step{kind: lock, text: text, result: sameValue}
}

// commonTasks need only officeSchema.
var commonTasks = []task{
	plainRead, workTable, keptTable, useTable("#work_{own}"), useTable("##work_{own}"),
	newTask("reads columns that are named like modules", debit, ask("SELECT balance + users FROM prices WHERE id = 1"), saveResult),
	newTask("searches with dynamic SQL", step{kind: browse, text: "EXEC dbo.search", result: sameValue}),

	newTask("transfers", debit, save("N'credit'")),
	newTask("calls a procedure", change("EXEC dbo.save_entry {row}")),
	newTask("saves what it has read", readPrice, saveResult),
	newTask("saves what it has read, after a pause", readPrice, typing, saveResult),
	newTask("saves what it has read, after a commit", readPrice, step{kind: commit}, saveResult).in(manual),
	newTask("locks a row", lockPrice, saveResult),
	newTask("takes a lock for its transaction", readPrice, applicationLock("Transaction"), saveResult).in(manual),
	newTask("takes a lock for its session", applicationLock("Session"), saveResult,
		step{kind: set, text: "EXEC sp_releaseapplock 'record_{own}', 'Session'", state: true, guarded: true}).in(automatic),

	newTask("sets the first day beside a read", readPrice.after("SET DATEFIRST 1"), ask("SELECT CONCAT("+optionValues+")")),
	newTask("turns warnings off beside a read", readPrice.after("SET ANSI_WARNINGS OFF")),
	newTask("limits the rows of a read", ask("SET ROWCOUNT 1 SELECT price FROM prices ORDER BY id SET ROWCOUNT 0"), plainRead.steps[0]),
	newTask("sets an option beside a call", change("SET DATEFIRST 3 EXEC dbo.save_entry {row}")),
	newTask("signs on", step{kind: browse, text: "EXEC dbo.sign_on N'{own}'", state: true}),

	newTask("reads an identity", addOrder, fetch(identity, "SELECT CAST(@@IDENTITY AS int)"), typing, addLine),
	newTask("inserts and reads an identity",
		step{kind: write, text: "SET NOCOUNT ON " + addOrder.text + " SELECT CAST(@@IDENTITY AS int)", result: anyValue}, addLine),
	newTask("compares an identity", addOrder, typing, checkStock, typing, save(ownOrder+"@@IDENTITY)").after(checkStock.text).excusing(lostValue)),

	newTask("fetches its names", ask("SELECT HOST_NAME()"), ask("SELECT APP_NAME()")),
	newTask("saves its names", debit, save("HOST_NAME(), APP_NAME()")),
	newTask("counts users", countUsers, saveResult),
	newTask("sets the date format beside a count of users", countUsers.after("SET DATEFORMAT dmy")),

	newTask("keeps its session ID in four digits", fetchSPID, save("CASE CAST({result} AS varchar(4)) WHEN '{result}' THEN N'whole' ELSE N'cut' END")),
	newTask("compares its session ID", fetchSPID, save("CASE @@SPID WHEN {result} THEN N'own' ELSE N'other' END").excusing(confusedAlias)),
}

// A feature is stored code that a database may have, and the tasks that reach it.
type feature struct {
	name   string
	schema []string
	tasks  []task

	announcesNames bool // readable code that reads a name, or an unreadable trigger: clients take their names in advance
	unreadable     bool
	usesSPID       bool // outside CATCH
}

func auditTrigger(table, option, value string) []string {
	return []string{
		"CREATE TABLE " + table + " (" + rowColumns + ")",
		"CREATE TRIGGER audit_" + table + " ON " + table + option + " AFTER INSERT AS INSERT entries SELECT desk, job, step, " + value + " FROM inserted",
	}
}

// reaching returns tasks that run a step alone, after a write and after a lock.
func reaching(code string, s step) []task {
	return []task{newTask("reaches "+code, s), newTask("writes, and reaches "+code, debit, s), newTask("locks, and reaches "+code, lockPrice, s)}
}

var features = []feature{
	{
		name: "an encrypted procedure", unreadable: true,
		schema: []string{"CREATE PROCEDURE dbo.secret " + rowParams + " WITH ENCRYPTION AS INSERT entries VALUES (@desk, @job, @step, HOST_NAME())"},
		tasks:  reaching("an encrypted procedure", change("EXEC dbo.secret {row}").excusing(sharedName)),
	},
	{
		name: "an encrypted function that is named like a column", unreadable: true,
		schema: []string{"CREATE FUNCTION dbo.balance(@id int) RETURNS int WITH ENCRYPTION AS BEGIN RETURN @id END"},
	},
	{
		name:   "a list of users that is named like a column",
		schema: []string{"CREATE VIEW dbo.users AS SELECT loginame FROM master..sysprocesses"},
	},
	{
		name: "an encrypted trigger", announcesNames: true, unreadable: true,
		schema: auditTrigger("payments", " WITH ENCRYPTION", "HOST_NAME()"),
		tasks:  reaching("an encrypted trigger", change("INSERT payments VALUES ({row})")),
	},
	{
		name: "a trigger that reads its row of sysprocesses", announcesNames: true,
		schema: auditTrigger("visits", "", "(SELECT RTRIM(hostname) FROM master..sysprocesses WHERE spid = @@SPID)"),
		tasks:  reaching("a trigger", change("INSERT visits VALUES ({row})")),
	},
	{
		name: "a procedure that reads names", announcesNames: true,
		schema: []string{"CREATE PROCEDURE dbo.stamp " + rowParams + " AS INSERT entries VALUES (@desk, @job, @step, CONCAT(HOST_NAME(), APP_NAME()))"},
		tasks:  reaching("a procedure that reads names", change("EXEC dbo.stamp {row}")),
	},
	{
		name: "a default that reads a name", announcesNames: true,
		schema: []string{"ALTER TABLE notes ADD DEFAULT HOST_NAME() FOR value"},
		tasks:  reaching("a default", change("INSERT notes (desk, job, step) VALUES ({row})")),
	},
	{
		name: "a procedure that would log @@SPID", usesSPID: true,
		schema: []string{"CREATE PROCEDURE dbo.logged " + rowParams +
			" AS INSERT entries VALUES (@desk, @job, @step, N'logged') IF @@ERROR <> 0 INSERT alerts VALUES (@@SPID)"},
		tasks: []task{newTask("logs its session ID", fetchSPID, change("INSERT alerts VALUES ({result})"), change("EXEC dbo.logged {row}"))},
	},
	{
		name: "a default of @@SPID", usesSPID: true,
		schema: []string{"CREATE TABLE baskets (owner int DEFAULT @@SPID, item nvarchar(20))"},
		tasks: []task{newTask("fills a basket",
			change("INSERT baskets (item) VALUES (N'{own}')"), typing, ask("SELECT item FROM baskets WHERE owner = @@SPID AND item = N'{own}'"))},
	},
}

// some returns n different elements.
func some[T any](r *rand.Rand, from []T, n int) []T {
	all := slices.Clone(from)
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:n]
}
