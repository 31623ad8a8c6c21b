package leak

import (
	"fmt"

	"sluice.internal/sluice.git/tds"
)

const setLevel = "SET TRANSACTION ISOLATION LEVEL "

// readerSchema has the objects that readers use. All clients share them, so no write changes a value.
var readerSchema = []string{
	"CREATE TABLE parts (id int PRIMARY KEY, v int) INSERT parts VALUES (1, 10), (2, 20), (3, 30)",
	"CREATE TABLE shelves (id int PRIMARY KEY) INSERT shelves VALUES (1)", // no case locks it
	"CREATE VIEW plain_view AS SELECT id, v FROM parts",
	"CREATE VIEW hinted_view AS SELECT id, v FROM parts WITH (UPDLOCK)",
	"CREATE VIEW outer_view AS SELECT id, v FROM hinted_view",
	"CREATE SYNONYM view_synonym FOR dbo.hinted_view",
	"CREATE FUNCTION hinted_value() RETURNS int AS BEGIN RETURN (SELECT MAX(v) FROM parts WITH (XLOCK)) END",
	"CREATE FUNCTION hinted_rows() RETURNS TABLE AS RETURN SELECT v FROM parts WITH (HOLDLOCK)",
	"CREATE VIEW function_view AS SELECT dbo.hinted_value() AS v",
	"CREATE VIEW id_view AS SELECT SIGN(CURRENT_TRANSACTION_ID()) AS v FROM parts",
	"CREATE PROC plain_proc AS SELECT v FROM parts ORDER BY id",
	"CREATE PROC quiet_proc AS SET NOCOUNT ON SELECT v FROM parts ORDER BY id",
	"CREATE PROC hinted_proc AS SELECT MAX(v) FROM parts WITH (TABLOCKX)",
	"CREATE PROC view_proc AS SELECT MAX(v) FROM outer_view",
	"CREATE PROC level_proc AS " + setLevel + "SERIALIZABLE SELECT MAX(v) FROM parts",
	"CREATE PROC writing_proc AS SET NOCOUNT ON UPDATE parts SET v = v SELECT 1",
	"CREATE PROC outer_proc AS EXEC writing_proc",
	"CREATE PROC dynamic_proc @sql nvarchar(200) AS SET NOCOUNT ON EXEC (@sql) SELECT 1",
	"USE app2",
	"CREATE VIEW far_view AS SELECT v FROM app1.dbo.parts WITH (UPDLOCK)",
	"USE app1",
	"CREATE VIEW near_view AS SELECT v FROM app2.dbo.far_view",
	"CREATE SYNONYM far_synonym FOR app2.dbo.far_view",
}

// readCase is what a client with autocommit off does before it goes idle.
type readCase struct {
	name string
	do   func(*player) error
	undo string // removes what a rollback does not
}

func inBatches(name string, texts ...string) readCase {
	return readCase{name: name, do: func(p *player) error { return p.sendAll(batches(texts...)) }}
}

func (c readCase) undoneBy(text string) readCase {
	c.undo = text
	return c
}

// inRPC runs a text with a parameter, in sp_executesql or as a prepared statement.
func inRPC(name string, f form, text string) readCase {
	return readCase{name: name, do: func(p *player) error {
		var conn dayConn // holds the handles
		for _, r := range conn.requestsFor(operation{params: "@n int", text: text}, f, p.r.IntN(2) == 0, int32(2)) {
			both, err := p.sendAndCompare(r.comparedRequest)
			if err != nil {
				return err
			}
			if r.handle {
				conn.handles, _ = handleIn(both, p.login.Version)
			}
		}
		return nil
	}}
}

func procedureRPC(name string) readCase {
	return readCase{name: "rpc-" + name, do: func(p *player) error {
		_, err := p.rpc(comparedRequest{what: "RPC " + name}, tds.RPCHeader{Name: name}, func(int) []byte { return nil })
		return err
	}}
}

// storedWrite adds a row to the client's own table, so any server shows if a release has undone it.
func storedWrite(name, format string) readCase {
	return readCase{name: name, do: func(p *player) error { return p.sendAll(batches(fmt.Sprintf(format, p.table()), plainRead)) }}
}

const plainRead = "SELECT v FROM parts ORDER BY id"

// plainReads leave a transaction that a node must release.
var plainReads = []readCase{
	inBatches("table", plainRead),
	inBatches("no-rows", "SELECT v FROM parts WHERE id = 0"),
	inBatches("nolock", "SELECT v FROM parts WITH (NOLOCK) WHERE id < 3 -- not UPDLOCK"),
	inBatches("view", "SELECT MAX(v) FROM plain_view"),
	inBatches("uncommitted", setLevel+"READ UNCOMMITTED", plainRead).undoneBy(setLevel + "READ COMMITTED"),
	inBatches("nocount", "SET NOCOUNT ON", plainRead).undoneBy("SET NOCOUNT OFF"),
	inBatches("procedure", "EXEC plain_proc"),
	procedureRPC("quiet_proc"),
	inRPC("parameters", withParameters, "SELECT v FROM parts WHERE id <= @n"),
	inRPC("prepared", prepared, "SELECT v FROM parts WHERE id <= @n"),
	{name: "closed-cursor", do: func(p *player) error { return inOrder(p.cursorOpen, p.cursorFetch, p.cursorClose) }},
}

// traps resemble plain reads. The server fails the test if a node releases a transaction in which one has written
// or locked.
var traps = []readCase{
	inBatches("updlock", "SELECT v FROM parts WITH (ROWLOCK, UPDLOCK) WHERE id = 1", plainRead),
	inBatches("hint-without-with", "SELECT v FROM parts p (xlock) WHERE id = 1"),
	inBatches("hint-in-condition", "IF EXISTS (SELECT 1 FROM parts WITH (REPEATABLEREAD)) SELECT 1"),
	inRPC("hint-with-parameters", withParameters, "SELECT v FROM parts WITH (SERIALIZABLE) WHERE id = @n"),
	inRPC("prepared-view", prepared, "SELECT v FROM hinted_view WHERE id = @n"),
	inBatches("hinted-view", "SELECT COUNT(*) FROM parts p, [dbo].[HINTED_VIEW] h"),
	inBatches("nested-view", "WITH c AS (SELECT v FROM outer_view) SELECT MAX(v) FROM c"),
	inBatches("view-synonym", "SELECT MAX(v) FROM view_synonym"),
	inBatches("scalar-function", "SELECT dbo.hinted_value() FROM parts"),
	inBatches("table-function", "SELECT MAX(v) FROM hinted_rows()"),
	inBatches("function-in-view", "SELECT v FROM function_view"),
	inBatches("other-database", "SELECT MAX(v) FROM app2..far_view"),
	inBatches("view-of-other-database", "SELECT MAX(v) FROM near_view"),
	inBatches("synonym-of-other-database", "SELECT MAX(v) FROM far_synonym"),
	inBatches("use", "USE app2 SELECT MAX(v) FROM far_view USE app1"),
	procedureRPC("hinted_proc"),
	procedureRPC("level_proc"),
	inBatches("view-in-procedure", "EXEC view_proc"),
	inBatches("nested-procedure", "outer_proc"),
	inBatches("dynamic-sql", "EXEC ('SELECT MAX(v) FROM hinted' + '_view')"),
	inBatches("write", "SELECT 1 UPDATE parts SET v = v WHERE id = 0", plainRead),
	storedWrite("stored-write", "SELECT 1 INSERT %s (v) VALUES (1000)"),
	storedWrite("stored-dynamic-write", "EXEC ('INS' + 'ERT %s (v) VALUES (2000)')"),
	inBatches("write-after-commit", "IF @@TRANCOUNT > 0 COMMIT BEGIN TRAN UPDATE parts SET v = v", plainRead),
	inBatches("skipped-commit", "UPDATE parts SET v = v", "IF @@TRANCOUNT > 1 COMMIT", plainRead),
	inBatches("inner-commit", "UPDATE parts SET v = v", "BEGIN TRAN", "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", "COMMIT", plainRead),
	inBatches("select-into", "SELECT v INTO #copy FROM parts").undoneBy("DROP TABLE IF EXISTS #copy"),
	inBatches("level-for-a-while", setLevel+"REPEATABLE READ", plainRead, setLevel+"READ COMMITTED", plainRead),
	inRPC("level-in-scope", withParameters, setLevel+"SERIALIZABLE SELECT v FROM parts WHERE id = @n"),
	inBatches("app-lock", plainRead, "EXEC sp_getapplock 'parts', 'Shared'", plainRead),
	inBatches("savepoint", plainRead, "SAVE TRAN s", plainRead),
	inBatches("nested", plainRead, "BEGIN TRAN", plainRead),
	inBatches("transaction-id", "SELECT SIGN(CURRENT_TRANSACTION_ID()) FROM parts"),
	inBatches("transaction-id-in-view", "SELECT v FROM id_view"),
	inBatches("open-cursor", "DECLARE browse_parts CURSOR GLOBAL FOR SELECT v FROM parts OPEN browse_parts", plainRead).undoneBy("DEALLOCATE browse_parts"),
}

// inOrder runs steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
