package session

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func withoutAnalysis(o *setup) { o.transaction.Judge.Blind = true }

// A change that the server reports is restored for its client and hidden from the next one, even if
// the analyzer sees nothing.
func TestReportedChangesWithoutAnalysis(t *testing.T) {
	t.Parallel()
	const level = "(SELECT transaction_isolation_level FROM sys.dm_exec_sessions WHERE session_id = @@SPID)"
	for text, condition := range map[string]string{
		"SET NOCOUNT ON":        "@@OPTIONS & 512 = 512",
		"SET DATEFIRST 3":       "@@DATEFIRST = 3",
		"SET LOCK_TIMEOUT 5":    "@@LOCK_TIMEOUT = 5",
		"SET TEXTSIZE 100":      "@@TEXTSIZE = 100",
		"SET LANGUAGE Deutsch":  "@@LANGUAGE = 'Deutsch' AND @@DATEFIRST = 1",
		"SET CONTEXT_INFO 0x07": "SUBSTRING(CONTEXT_INFO(), 1, 1) = 0x07",
		"USE master":            "DB_NAME() = 'master'",
		"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE":        level + " = 4",
		"BEGIN TRAN SET XACT_ABORT ON; SELECT 1 AS a; COMMIT": "@@OPTIONS & 16384 = 16384",
	} {
		t.Run(text, virtual(func(t *testing.T) {
			n, _, _ := startPrepared(t, 1, withoutAnalysis)
			other := n.connect(credentials())
			for range 2 { // the second client is served from the cache of read-backs
				c := n.connect(credentials())
				runSteps(t, c, strings.Split(text, "; ")...)
				if got := pinReasons(n); got != "" {
					t.Fatalf("pinned by %q", got)
				}
				if r := query(t, other, "IF "+condition+" SELECT 1 AS a"); r.Rows != 0 {
					t.Errorf("another client finds %s", condition)
				}
				assertCondition(t, c, condition)
			}
		}))
	}
}

// A change that the server reports and that cannot be read back pins the client, unless the
// analyzer predicted it.
func TestUnreadableReportedChange(t *testing.T) { inVirtualTime(t, testUnreadableReportedChange) }

func testUnreadableReportedChange(t *testing.T) {
	for want, change := range map[string][]func(*setup){"": nil, "set_option": {withoutAnalysis}} {
		n, _, _ := startPrepared(t, 1, change...)
		query(t, n.connect(credentials()), "SET DEADLOCK_PRIORITY -3")
		if got := pinReasons(n); got != want {
			t.Errorf("pinned by %q, want %q", got, want)
		}
	}
}

// The server corrects a wrong prediction, and is asked only once for the same change.
func TestReportCorrectsThePrediction(t *testing.T) {
	t.Parallel()
	srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, text string) error {
		switch {
		case text == statement.ReadBack:
			return c.Reply(textResponse("0|2147483647|9|7|mdy|2|us_english|db")(c))
		case strings.HasPrefix(text, "SET LOCK_TIMEOUT"):
			return c.Reply(tds.Done{}.Append(stateToken(1, true, 5, 4), c.Version))
		}
		return c.Reply(tds.Done{}.Append(nil, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "SET LOCK_TIMEOUT 5")
	query(t, b, "SET LOCK_TIMEOUT 5")
	query(t, n.connect(credentials()), "SELECT 1")
	query(t, b, "SELECT 2")
	want := []string{"SET LOCK_TIMEOUT 5", statement.ReadBack, "!SET LOCK_TIMEOUT 5", "!SELECT 1", "!SET LOCK_TIMEOUT 9", "SELECT 2"}
	if got := batches(t, srv, tds.V74); !slices.Equal(got[:len(want)], want) {
		t.Errorf("the server got %.30q", got)
	}
}

// A USE in dynamic SQL outlives its scope on some servers, announced or not.
func TestUseInAnRPC(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ announced, after string }{{"other", "other"}, {"other", "db"}, {"", "other"}} {
		srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			var b []byte
			switch {
			case text == statement.ReadBack:
				return c.Reply(textResponse("0|2147483647|-1|7|mdy|2|us_english|" + tt.after)(c))
			case m.Type == tds.PacketRPC && tt.announced != "":
				b = tds.EnvChange{Type: tds.EnvDatabase, New: tt.announced, Old: "db"}.Append(b)
			}
			return c.Reply(tds.Done{}.Append(b, c.Version))
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		a, b := n.connect(credentials()), n.connect(credentials())
		rpc(t, a, tds.ProcExecuteSQL, textParam(nil, "", "USE other"))
		query(t, b, "SELECT 1")
		query(t, a, "SELECT 2")
		if restored := slices.Contains(batches(t, srv, tds.V74), "!USE [other]"); restored != (tt.after == "other") {
			t.Errorf("%+v: the server got %.30q", tt, batches(t, srv, tds.V74))
		}
	}
}

// An RPC of sp_reset_connection frees the connection's handles, whose numbers are then reused.
func TestResetByName(t *testing.T) { inVirtualTime(t, testResetByName) }

func testResetByName(t *testing.T) {
	n, _, _ := startPrepared(t, 1)
	c := n.connect(credentials())
	const one, two = "SELECT 1 AS a", "SELECT 1 AS a UNION ALL SELECT 2"
	old := rpc(t, c, tds.ProcPrepare, prepareParams("", one))
	if err := c.RPC(tds.RPCHeader{Name: "sp_reset_connection"}, nil, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(); err != nil {
		t.Fatal(err)
	}
	handles := []int32{old, rpc(t, c, tds.ProcPrepare, prepareParams("", two)), rpc(t, c, tds.ProcPrepare, prepareParams("", one))}
	for i, want := range []int{0, 2, 1} {
		if err := c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, intParam(nil, handles[i]), 0); err != nil {
			t.Fatal(err)
		}
		if r, err := c.Read(); err != nil || r.Rows != want || (r.Err() != nil) != (want == 0) {
			t.Errorf("handle %d: %d rows, %v, %v", i, r.Rows, r.Err(), err)
		}
	}
}

// A reset is not known to close open keys or to clear the seed of RAND. So the node clears both with a
// batch before another client gets the connection. It does so after a client's reset, after a
// disconnect, and if the pin is silenced.
func TestResidueIsCleared(t *testing.T) {
	t.Parallel()
	silence := func(o *setup) { o.transaction.Silenced = statement.SetOf(statement.OpenKey, statement.RandSeed) }
	for _, text := range []string{"OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "SELECT RAND(42)"} {
		for _, ending := range []string{"reset", "disconnect", "silence"} {
			srv := newServer(t, (&txServer{}).script())
			n := startNode(t, srv.Addr(), func(o *setup) {
				transactionPooled(1)(o)
				if ending == "silence" {
					silence(o)
				}
			})
			a, b := n.connect(credentials()), n.connect(credentials())
			query(t, a, text)
			switch ending {
			case "reset":
				if err := a.Batch("SELECT 1", tds.StatusReset); err != nil {
					t.Fatal(err)
				}
				if _, err := a.Read(); err != nil {
					t.Fatal(err)
				}
			case "disconnect":
				_ = a.Close()
			}
			query(t, b, "SELECT 2")
			got := batches(t, srv, tds.V74)
			if cleaning := got[len(got)-2]; !strings.Contains(cleaning, "CLOSE ALL SYMMETRIC KEYS") || !strings.Contains(cleaning, "RAND(CHECKSUM(NEWID()))") {
				t.Errorf("%s, %s: the server got %q", text, ending, got)
			}
		}
	}
}

// Only a syntax error proves that no statement of a batch ran.
func TestErrorsThatProveNothingRan(t *testing.T) { inVirtualTime(t, testErrorsThatProveNothingRan) }

func testErrorsThatProveNothingRan(t *testing.T) {
	for text, want := range map[string]string{
		"SET STATISTICS IO ON SELECT FROM":         "",
		"SET STATISTICS IO ON EXEC('SELECT FROM')": "set_option",
		"SET STATISTICS IO ON SELECT 1/0":          "set_option",
	} {
		n, _, _ := startPrepared(t, 1)
		runSteps(t, n.connect(credentials()), text)
		if pinReasons(n) != want {
			t.Errorf("%s: pinned by %q", text, pinReasons(n))
		}
	}
}

// A client that turns autocommit off and on again, as JDBC does, needs no setup afterwards. Options
// that it has set itself meanwhile are still restored.
func TestOptionsReturnToTheirDefaults(t *testing.T) {
	inVirtualTime(t, testOptionsReturnToTheirDefaults)
}

func testOptionsReturnToTheirDefaults(t *testing.T) {
	for between, options := range map[string]int{"SELECT 1": 0, "SET NOCOUNT ON": 512, "SET XACT_ABORT ON SET NOCOUNT OFF": 16384} {
		n, _, _ := startPrepared(t, 1)
		cfg := credentials()
		cfg.Login.OptionFlags2 |= tds.LoginODBC
		c, other := n.connect(cfg), n.connect(cfg)
		for range 2 {
			runSteps(t, c, "SET IMPLICIT_TRANSACTIONS ON")
			runSteps(t, other, "SET NOCOUNT ON SET XACT_ABORT ON")
			runSteps(t, c, between, "SET IMPLICIT_TRANSACTIONS OFF")
			runSteps(t, other, "SELECT 1")
			before := n.trips.get("setup")
			assertCondition(t, c, fmt.Sprint("@@OPTIONS & (2 + 512 + 16384) = ", options))
			if setups := n.trips.get("setup") - before; (setups == 0) != (options == 0) {
				t.Errorf("%d setups after %s", setups, between)
			}
		}
	}
}
