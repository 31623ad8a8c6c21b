package node_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const readsStock = "SELECT n FROM stock"

// textSender sends a SQL text in one of the forms that drivers use.
type textSender func(c *tdstest.Client, text string) error

var textSenders = map[string]textSender{
	"batch": func(c *tdstest.Client, text string) error { return c.Batch(text, 0) },
	"sp_executesql": func(c *tdstest.Client, text string) error {
		return c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, rpcArguments(text), 0)
	},
	"sp_prepexec": func(c *tdstest.Client, text string) error {
		return c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepExec}, rpcArguments(nil, "", text), 0)
	},
}

func (send textSender) expectSyntaxError(t *testing.T, c *tdstest.Client, text string) {
	t.Helper()
	if err := send(c, text); err != nil {
		t.Fatal(err)
	}
	r, err := c.Read()
	if errs := r.Errors(); err != nil || len(errs) == 0 || !slices.Contains([]int32{102, 105, 156}, errs[0].Number) {
		t.Fatalf("%.80s returned %v, %v", text, errs, err)
	}
}

// forEachSender runs a test with each form of request, in TDS 7.1 and 7.4.
func forEachSender(t *testing.T, test func(*testing.T, tds.Version, textSender)) {
	for form, send := range textSenders {
		for _, version := range []tds.Version{tds.V71, tds.V74} {
			t.Run(fmt.Sprint(form, " ", version), func(t *testing.T) {
				t.Parallel()
				test(t, version, send)
			})
		}
	}
}

func newUninspectedClient(t *testing.T, version tds.Version, objects ...string) inspectedClient {
	t.Helper()
	n, direct := habitNode(t, false, objects...)
	l := login("app1")
	l.Version = version
	return inspectedClient{loginTo(t, n.Node, l), n, direct, n.Conn(t, "app1")}
}

func TestRejectedRequestKeepsNoConnection(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		c := newUninspectedClient(t, version)
		for _, begin := range []string{readsStock, "BEGIN TRAN", "COMMIT " + implicitOn} {
			run(t, c.Client, begin)
			for _, text := range []string{
				"SELECT n FROM stock WHERE 'a' = 'D'Avila'",
				"EXEC secret 'D'Avila'",
				"UPDATE stock SET WHERE n = 1",
				"CREATE TABLE ##t (n int) DECLARE c CURSOR GLOBAL FOR SELECT @@SPID SAVE TRAN s END",
				strings.Repeat("INSERT stock VALUES (4) ", 3000) + "PRINT 'D'Avila'",
			} {
				send.expectSyntaxError(t, c.Client, text)
				c.runThenShare(t, true, readsStock)
			}
		}
		run(t, c.Client, "IF @@TRANCOUNT <> 1 RAISERROR ('the transaction is lost', 16, 1)")
	})
}

func TestRejectedRequestDoesNotPreventInspection(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		c := newInspectedClient(t, version)
		run(t, c.Client, implicitOn)
		run(t, c.Client, "EXEC maybe 1")
		send.expectSyntaxError(t, c.Client, "SELECT n FROM stock WHERE 'a' = 'D'Avila'")
		c.runThenShare(t, true, readsStock)
	})
}

// Under NOCOUNT, these responses may show nothing but the syntax error.
func TestWriteBeforeASyntaxErrorIsCommitted(t *testing.T) {
	t.Parallel()
	const rethrow = "BEGIN TRY EXEC ('SELECT FROM') END TRY BEGIN CATCH THROW END CATCH"
	objects := []string{
		"CREATE PROCEDURE rethrows AS DELETE stock " + rethrow,
		"CREATE TABLE audited (n int)",
		"CREATE TRIGGER audit ON audited AFTER INSERT AS SET XACT_ABORT OFF EXEC ('SELECT FROM')",
	}
	for name, text := range map[string]string{
		"procedure":   "EXEC rethrows",
		"dynamic SQL": "DELETE stock EXEC ('SELECT FROM')",
		"trigger":     "DELETE stock INSERT audited VALUES (1)",
		"earlier":     "SELECT 'D'Avila'",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
				c := newUninspectedClient(t, version, objects...)
				run(t, c.Client, "SET NOCOUNT ON")
				run(t, c.Client, "BEGIN TRAN")
				if name == "earlier" {
					run(t, c.Client, "DELETE stock")
				}
				send.expectSyntaxError(t, c.Client, text)
				c.runThenShare(t, false, readsStock)
				run(t, c.Client, "COMMIT")
				if left := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock"); left != 0 {
					t.Errorf("%d rows were not deleted", left)
				}
			})
		})
	}
}

// The last statement names a table that does not exist yet, so the server compiles it after the write.
func TestWriteBeforeALateCompileErrorIsCommitted(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		c := newUninspectedClient(t, version)
		run(t, c.Client, "SET NOCOUNT ON")
		run(t, c.Client, "BEGIN TRAN")
		if err := send(c.Client, "DELETE stock CREATE TABLE #a (n int) SELECT COUNT(*) INTO #b FROM #a"); err != nil {
			t.Fatal(err)
		}
		r, err := c.Read()
		if errs := r.Errors(); err != nil || len(errs) == 0 || errs[0].Number != 1038 {
			t.Fatalf("the request returned %v, %v", errs, err)
		}
		c.runThenShare(t, false, readsStock)
		run(t, c.Client, "COMMIT")
		if left := nodetest.One[int](t, c.direct, "SELECT COUNT(*) FROM stock"); left != 0 {
			t.Errorf("%d rows were not deleted", left)
		}
	})
}

func TestMisquotedValuesStayOutOfTheConsole(t *testing.T) {
	t.Parallel()
	forEachSender(t, func(t *testing.T, version tds.Version, send textSender) {
		c := newUninspectedClient(t, version)
		config := c.node.config(time.Minute)
		config.Admin.Users = nodetest.ConsoleConfig().Admin.Users
		c.node.ReloadWith(t, config)
		console := c.node.Console(t, configs.RoleAdmin)
		for _, name := range []string{"D'Avila", "O' Neil", "Jones'"} {
			send.expectSyntaxError(t, c.Client, "INSERT staff VALUES ('"+name+"', 'sesame')")
			send.expectSyntaxError(t, c.Client, "INSERT staff VALUES ('"+name+"', 'sesame', '"+name+"')")
		}
		c.runThenShare(t, true, readsStock)
		shown := c.node.Log.String()
		for _, table := range []string{"STATEMENTS", "ERRORS", "CLIENTS", "PINS"} {
			shown += fmt.Sprint(nodetest.Rows(t, console, "SHOW "+table))
		}
		if !strings.Contains(shown, "INSERT staff VALUES (?") || regexp.MustCompile("Avila|Neil|Jones|sesame").MatchString(shown) {
			t.Errorf("the log and the console show %s", shown)
		}
	})
}
