package session

import (
	"errors"
	"testing"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A client whose database is gone gets an error, stays connected, and can switch to another database.
// None of its requests runs in the login's database instead.
func TestTransactionClosedDatabase(t *testing.T) { inVirtualTime(t, testTransactionClosedDatabase) }

func testTransactionClosedDatabase(t *testing.T) {
	for _, begun := range []bool{false, true} {
		n, srv, _ := startPrepared(t, 2)
		c, other := n.connect(credentials()), n.connect(credentials())
		query(t, other, "CREATE DATABASE gone")
		query(t, c, "USE gone")
		if begun {
			mustBegin(t, c)
		}
		query(t, other, "DROP DATABASE gone")
		logins := srv.Stats().TotalLogins
		errorOf := func(r tdstest.Response, err error) int32 {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			own := &tds.ServerError{}
			_ = errors.As(r.Err(), &own)
			return own.Number
		}
		for range 2 {
			for _, text := range []string{"SELECT 1", longText("SELECT 1")} {
				if got := errorOf(c.Query(text)); got != 911 {
					t.Errorf("a request in a database that is gone: error %d", got)
				}
			}
		}
		if err := c.RPC(tds.RPCHeader{Name: "missing"}, nil, 0); err != nil {
			t.Fatal(err)
		}
		if got := errorOf(c.Read()); got != 911 {
			t.Errorf("a call in a database that is gone: error %d", got)
		}
		if got := errorOf(c.Query("CREATE TABLE astray (a int)")); got != int32(refusal.IncompleteTransaction) {
			t.Errorf("a write after the skipped calls: error %d", got)
		}
		if !begun { // otherwise the transaction is open at the server, in a database other than the client's
			if got := errorOf(c.Query("USE neither")); got != 911 {
				t.Errorf("USE of another that is not there: error %d", got)
			}
			if got := errorOf(c.Query("SELECT 1")); got != 911 {
				t.Errorf("after a USE that failed: error %d", got)
			}
		}
		query(t, c, "USE [db]")
		if begun {
			runTransMgr(t, c, tds.TransMgr{Type: tds.TMRollback, BeginNext: true})
		} else {
			query(t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
		}
		query(t, c, "CREATE TABLE astray (a int)")
		if begun {
			commitAndBegin(t, c)
		}
		if got := srv.Stats().TotalLogins - logins; got > 1 {
			t.Errorf("%d logins", got)
		}
	}
}
