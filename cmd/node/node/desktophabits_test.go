package node_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
)

var habitObjects = []string{
	"CREATE TABLE stock (n int) INSERT stock VALUES (1), (2), (3)",
	"CREATE TABLE locks (spid int, login_time datetime)",
	"CREATE PROCEDURE list AS SELECT n FROM stock",
	"CREATE PROCEDURE report AS CREATE TABLE #r (n int) INSERT #r SELECT n FROM stock DECLARE @t TABLE (n int) INSERT @t SELECT n FROM #r SELECT n FROM @t",
	"CREATE PROCEDURE walks AS DECLARE @n int DECLARE c CURSOR LOCAL FOR SELECT n FROM stock OPEN c FETCH NEXT FROM c INTO @n CLOSE c DEALLOCATE c",
	"CREATE PROCEDURE built @n int AS DECLARE @q nvarchar(99) = N'SELECT n FROM stock WHERE n = ' + CAST(@n AS nvarchar(9)) EXEC (@q)",
	"CREATE PROCEDURE filtered @v nvarchar(50) AS EXEC (N'SELECT n FROM stock WHERE n = ' + @v)",
	"CREATE TABLE filters (v nvarchar(50)) INSERT filters VALUES (N'1 SAVE TRAN s')",
	"CREATE PROCEDURE stored_filter AS DECLARE @v nvarchar(50) SELECT @v = v FROM filters EXEC filtered @v",
	"CREATE PROCEDURE maybe @n int AS IF @n = 0 UPDATE stock SET n = 0 ELSE SELECT n FROM stock",
	"CREATE PROCEDURE secret WITH ENCRYPTION AS SELECT 1",
}

// activity is what a program does in its transaction before it stays idle.
type activity func(*testing.T, *sql.Conn)

func runs(texts ...string) activity {
	return func(t *testing.T, c *sql.Conn) { executeAll(t, c, texts...) }
}

func stockJoins(n int) string {
	var tables []string
	for i := range n {
		tables = append(tables, fmt.Sprint("stock t", i))
	}
	return strings.Join(tables, ", ")
}

func failsToRead(t *testing.T, c *sql.Conn) {
	if execute(t, c, "SELECT n / 0 FROM stock") == nil {
		t.Error("the read did not fail")
	}
}

func cancelsRead(t *testing.T, c *sql.Conn) {
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := c.ExecContext(ctx, "SELECT n FROM stock WAITFOR DELAY '0:10:0'"); err == nil {
		t.Error("the read was not canceled")
	}
}

func readsPrepared(t *testing.T, c *sql.Conn) {
	prepared, err := c.PrepareContext(t.Context(), "SELECT n FROM stock WHERE n > @p1")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prepared.Close() }()
	if _, err := prepared.ExecContext(t.Context(), 1); err != nil {
		t.Error(err)
	}
}

func readsFirstRow(t *testing.T, c *sql.Conn) {
	rows, err := c.QueryContext(t.Context(), "SELECT REPLICATE('x', 4000) FROM "+stockJoins(7))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = rows.Close() })
	if !rows.Next() {
		t.Fatal(rows.Err())
	}
}

// desktopHabits has the programs of each row of the manual's table, by the row's first words.
var desktopHabits = map[string][]activity{
	"Browses":                         {runs("SELECT n FROM stock")},
	"Uses prepared":                   {readsPrepared, runs("EXEC list")},
	"Calls a procedure that fills":    {runs("EXEC report")},
	"Gets an error":                   {failsToRead, cancelsRead, runs("SELECT 1 FROM " + stockJoins(11))},
	"Reads only the first rows":       {readsFirstRow},
	"Calls a procedure with a cursor": {runs("EXEC walks"), runs("EXEC built 1"), runs("EXEC maybe 1")},
	"Runs `sp_lock`":                  {runs("SELECT n FROM stock", "EXEC sp_lock"), runs("SELECT n FROM stock", "DBCC USEROPTIONS")},
	"Creates and drops":               {runs("SELECT n INTO #t FROM stock", "DROP TABLE #t")},
	"Writes":                          {runs("EXEC maybe 0"), runs("CREATE TABLE more (n int)"), runs("SELECT n FROM stock WITH (UPDLOCK)")},
	"Fetches `@@SPID` at login":       {runs("SELECT @@SPID", "EXEC maybe 1 SELECT @@SPID")},
	"Fetches `@@SPID` itself":         {runs("EXEC maybe 1 SELECT @@SPID")},
	"Keeps a `#table`":                {runs("SELECT n INTO #t FROM stock")},
	"Keeps a cursor":                  {runs("SELECT n INTO ##t FROM stock"), runs("DECLARE c CURSOR GLOBAL FOR SELECT n FROM stock OPEN c")},
	"Uses an encrypted":               {runs("EXEC secret")},
	"Keeps table locks":               {runs("INSERT locks SELECT spid, login_time FROM master.dbo.sysprocesses WHERE spid = @@SPID", "COMMIT")},
}

// habitEnds has the statement that ends the pin of each program in the row "Keeps a cursor".
var habitEnds = []string{"DROP TABLE ##t", "CLOSE c DEALLOCATE c"}

// habitRig is a node that has one connection for clients.
type habitRig struct {
	*nodetest.Node
	config func(queueTimeout time.Duration) *configs.Config
	server *sandbox.Server
}

func habitNode(t *testing.T, inspects bool, moreObjects ...string) (n habitRig, direct *sql.Conn) {
	t.Helper()
	return habitNodeWith(t, inspects, func(*configs.Config) {}, moreObjects...)
}

func habitNodeWith(t *testing.T, inspects bool, edit func(*configs.Config), moreObjects ...string) (n habitRig, direct *sql.Conn) {
	t.Helper()
	s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "reader": {Password: nodetest.Password}}})
	direct = nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1", "user", "reader"))
	executeAll(t, direct, habitObjects...)
	executeAll(t, direct, moreObjects...)
	s.BackdateProcedures(time.Hour)
	n.config = func(queueTimeout time.Duration) *configs.Config {
		config := readerConfig(s, map[bool]int{false: 1, true: 2}[inspects], nodetest.Password)
		config.Pool.InspectTransactions = inspects
		config.Proxy.QueueTimeout = queueTimeout
		edit(config)
		return config
	}
	n.server = s
	n.Node = nodetest.Start(t, n.config(time.Minute))
	return n, direct
}

// expectSharing sends a request. Only one that must fail gets a short queue timeout, which leaves time for
// an inspection.
func (n habitRig) expectSharing(t *testing.T, other *sql.Conn, shares bool) {
	t.Helper()
	if !shares {
		n.ReloadWith(t, n.config(2500*time.Millisecond))
		defer n.ReloadWith(t, n.config(time.Minute))
	}
	err := execute(t, other, "SELECT 1")
	if shares && err != nil || !shares && nodetest.SQLError(err) != int32(refusal.QueueTimeout) {
		t.Errorf("shares: %v, but another client got %v", shares, err)
	}
}

func TestTableOfDesktopHabits(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/pooling.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| With autocommit off, the program |")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")[2:]
	if len(rows) != len(desktopHabits) {
		t.Fatalf("the manual has %d rows, and the test %d", len(rows), len(desktopHabits))
	}
	for words, habits := range desktopHabits {
		_, row, found := strings.Cut(table, "\n| "+words)
		if !found {
			t.Fatalf("no row begins with %q", words)
		}
		cells := strings.Split(row, " | ")
		for i, act := range habits {
			for column, inspects := range []bool{false, true} {
				shares := strings.HasPrefix(cells[1+column], "Yes")
				t.Run(fmt.Sprint(words, " ", i, " ", inspects), func(t *testing.T) {
					t.Parallel()
					n, _ := habitNode(t, inspects)
					c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
					executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON")
					act(t, c)
					n.expectSharing(t, other, shares)
					if shares || !strings.HasPrefix(cells[1], "After") {
						return
					}
					if strings.HasPrefix(cells[1], "After it closes") {
						executeAll(t, c, habitEnds[i])
					}
					executeAll(t, c, "COMMIT")
					n.expectSharing(t, other, true)
				})
			}
		}
	}
}

func TestInspectionKeepsWhatTheClientCouldNotice(t *testing.T) {
	t.Parallel()
	const suspect = "EXEC maybe 1"
	for name, c := range map[string]struct {
		before, requests []string
	}{
		"dropped earlier #table": {before: []string{"CREATE TABLE #t (n int)"}, requests: []string{"DROP TABLE #t"}},
		"#table dropped again":   {before: []string{"CREATE TABLE #t (n int)"}, requests: []string{"DROP TABLE #t", "ROLLBACK", "DROP TABLE #t"}},
		"savepoint":              {requests: []string{suspect + " SAVE TRANSACTION s"}},
		"@@SPID in a value":      {requests: []string{"EXEC filtered '@@SPID'"}},
		"nested":                 {requests: []string{suspect, "IF 1 = 1 BEGIN TRANSACTION"}},
		"isolation":              {requests: []string{suspect, "EXEC ('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE SELECT 1')"}},
		"transaction ID":         {requests: []string{suspect, "SELECT CURRENT_TRANSACTION_ID()"}},
		"application lock":       {requests: []string{suspect, "EXEC sp_getapplock 'a', 'Exclusive'"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _ := habitNode(t, true)
			client, other := n.Conn(t, "app1"), n.Conn(t, "app1")
			executeAll(t, client, c.before...)
			executeAll(t, client, "SET IMPLICIT_TRANSACTIONS ON")
			executeAll(t, client, c.requests...)
			n.expectSharing(t, other, false)
		})
	}
}

func TestInspectedTransactionGoesOn(t *testing.T) {
	t.Parallel()
	n, direct := habitNode(t, true)
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	executeAll(t, c, "SET IMPLICIT_TRANSACTIONS ON")
	for end, want := range map[string]int{"ROLLBACK": 0, "COMMIT": 3} {
		executeAll(t, direct, "UPDATE stock SET n = 1")
		executeAll(t, c, "EXEC maybe 1")
		n.expectSharing(t, other, true)
		if got := nodetest.One[string](t, c, "SELECT CONCAT(@@ROWCOUNT, ' ', @@TRANCOUNT)"); got != "3 1" {
			t.Errorf("row count and transaction count: %s", got)
		}
		executeAll(t, c, "EXEC maybe 0", end)
		if got := nodetest.One[int](t, direct, "SELECT COUNT(*) FROM stock WHERE n = 0"); got != want {
			t.Errorf("%d rows were changed after %s, want %d", got, end, want)
		}
	}
}
