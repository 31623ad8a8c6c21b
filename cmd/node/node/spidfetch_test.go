package node_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

func TestFetchIsPinnedIfCodeUsesSPID(t *testing.T) {
	for name, object := range map[string]string{
		"procedure":  "CREATE PROC save_order AS INSERT orders VALUES (1) IF @@ERROR <> 0 INSERT failures VALUES (@@SPID)",
		"trigger":    codeWithSPID[0],
		"fetch":      codeWithSPID[1],
		"view":       "CREATE VIEW mine AS SELECT spid FROM who WHERE spid = @@SPID",
		"default":    "CREATE TABLE basket (owner int DEFAULT @@SPID)",
		"constraint": "CREATE TABLE basket (owner int CHECK (owner = @@SPID))",
	} {
		for _, deployed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", deployed later: ", deployed), nodetest.Virtual(func(t *testing.T) {
				n, s := aliasNode(t, 3, configs.Pins{})
				if deployed {
					fetchAlias(t, n.Conn(t, "app1"), fetchOwnSPID)
					deployer := n.Conn(t, "app1")
					mustExec(t, deployer, object)
					nodetest.MustClose(t, deployer)
					testwait.Pause(t.Context(), time.Minute)
				} else {
					mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), object)
				}
				c := n.Conn(t, "app1")
				number := nodetest.One[int](t, c, fetchOwnSPID)
				mustExec(t, c, fmt.Sprintf("INSERT who VALUES (%d)", number), "INSERT orders VALUES (1)", "INSERT failures VALUES (@@SPID)")
				if stored := nodetest.One[int](t, c, "SELECT spid FROM failures"); stored != number {
					t.Errorf("the client got %d, and the server has stored %d", number, stored)
				}
			}))
		}
	}
}

func TestPinnedClientGetsTheServersNumber(t *testing.T) {
	for _, pin := range []string{"SELECT login_time" + ownProcessRow, "EXEC sp_getapplock 'a', 'Shared', 'Session'"} {
		t.Run(pin, nodetest.Virtual(func(t *testing.T) {
			n, _ := aliasNode(t, 2, configs.Pins{})
			c := n.Conn(t, "app1")
			library := fetchAlias(t, c, sqlrddFetch)
			mustExec(t, c, pin)
			number := nodetest.One[int](t, c, fetchOwnSPID)
			mustExec(t, c, fmt.Sprintf("INSERT who VALUES (%d) INSERT failures VALUES (%d)", number, library))
			if rows := nodetest.One[int](t, c, "SELECT COUNT(*) FROM who WHERE spid = @@SPID"); rows != 1 || fetchAlias(t, c, sqlrddFetch) != library {
				t.Errorf("the client finds %d rows for %d, or its library's number has changed", rows, number)
			}
		}))
	}
}

func TestLibraryGetsAnAliasWhateverTheCode(t *testing.T) {
	for name, tc := range map[string]struct {
		driver, app, fetch string
		aliased            bool
	}{
		"SQLRDD":  {"ODBC", "desk", sqlrddFetch, true},
		"Rails":   {"DB-Library", "Shop", fetchOwnSPID, true},
		"pymssql": {"DB-Library", "pymssql=2.3.0", fetchOwnSPID, false},
		"ODBC":    {"ODBC", "desk", fetchOwnSPID, false},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			n, _ := aliasNode(t, 2, configs.Pins{}, codeWithSPID...)
			l := login("app1")
			l.CltIntName, l.AppName = tc.driver, tc.app
			c := loginTo(t, n, l)
			run(t, c, tc.fetch)
			alias := nodetest.Rows(t, n.Console(t, "stats"), "SHOW CLIENTS WHERE app = '"+tc.app+"'")[0]["spid_alias"]
			number, _ := strconv.Atoi(alias)
			if got := number >= spidalias.First && number < spidalias.FirstHigh; got != tc.aliased {
				t.Fatalf("the alias is %q", alias)
			}
			run(t, c, fmt.Sprintf("INSERT orders VALUES (%d)", number)) // equal by chance
			run(t, c, "INSERT orders VALUES (1)")
		}))
	}
}

func TestToolsNumberNamesNoOtherClient(t *testing.T) {
	nodetest.InVirtualTime(t, func(t *testing.T) {
		n, _ := aliasNode(t, 2, configs.Pins{}, codeWithSPID...)
		window, second, program := n.Conn(t, "app1", "app name", "SSMS"), n.Conn(t, "app1", "app name", "SSMS"), n.Conn(t, "app1")
		mustExec(t, window, "SELECT a FROM orders")
		number := fetchAlias(t, window, fetchOwnSPID)
		mustExec(t, window, "SELECT w.spid FROM who w JOIN master..sysprocesses p ON p.spid = w.spid")
		mustExec(t, program, "BEGIN TRAN INSERT failures VALUES (1)")
		if err := execute(t, second, fmt.Sprint("KILL ", number)); err == nil {
			t.Error("KILL has ended a session")
		}
		mustExec(t, program, "COMMIT")
		if pinned := pinnedForSPID(t, n); pinned != 0 {
			t.Errorf("%d clients are pinned", pinned)
		}
	})
}

func TestHiddenDefault(t *testing.T) {
	const (
		insert  = "INSERT basket (item) VALUES ('bread')"
		compare = "SELECT COUNT(*) FROM basket WHERE owner = @@SPID"
	)
	for name, tc := range map[string]struct {
		before, request string // another client uses the connection between them
		refused         bool
	}{
		"on a shared connection":   {insert, compare, true},
		"through a variable":       {insert, "DECLARE @s int = @@SPID DELETE basket WHERE owner = @s", true},
		"in one transaction":       {"INSERT other (n) VALUES (1)", "BEGIN TRAN", false},
		"a column with no default": {insert, "SELECT item FROM basket WHERE clerk = @@SPID", false},
		"another table":            {"INSERT other (n) VALUES (1)", compare, false},
		"without a comparison":     {insert, "INSERT basket (owner) VALUES (@@SPID)", false},
	} {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password, ExecuteOnly: true}}})
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")),
				"CREATE TABLE basket (owner int DEFAULT @@SPID, clerk int, item varchar(9) DEFAULT '') CREATE TABLE other (n int DEFAULT 0)")
			n := nodetest.Start(t, readerConfig(s, 1, ""))
			c := n.Conn(t, "app1")
			mustExec(t, c, tc.before)
			mustExec(t, n.Conn(t, "app1"), "INSERT other (n) VALUES (2)")
			if tc.refused {
				wantAliasError(t, c, tc.request)
				return
			}
			mustExec(t, c, tc.request)
			if tc.request == "BEGIN TRAN" {
				mustExec(t, c, insert)
				if rows := nodetest.One[int](t, c, compare); rows != 1 {
					t.Errorf("the client finds %d rows", rows)
				}
			}
		}))
	}
}
