package session

import (
	"fmt"
	"strings"
	"testing"
)

// A client that never resets is pinned while its state exists, and shares the only connection afterwards.
func TestPinEndsWithItsState(t *testing.T) {
	t.Parallel()
	const (
		asClerk   = "EXECUTE AS USER = 'clerk' "
		duplicate = "INSERT t VALUES (1) "
		create    = "CREATE TABLE #t (a int)"
	)
	setKey := func(key string, size int) string {
		return fmt.Sprintf("EXEC sp_set_session_context N'%s', N'%s' ", key, strings.Repeat("x", size))
	}
	var neverCreated string
	for i := range 300 {
		neverCreated += fmt.Sprintf("IF 1 = 0 CREATE TABLE #t%d (a int) ", i)
	}
	for name, tt := range map[string]struct{ begin, pin, end string }{
		"unqualified call":         {asClerk, "execute_as", "EXEC harmless REVERT"},
		"error before REVERT":      {"SELECT 1", "", asClerk + duplicate + "REVERT"},
		"error that skips REVERT":  {asClerk + "; THROW 50000, 'no', 1; REVERT", "execute_as", "REVERT"},
		"one of two levels":        {asClerk + asClerk + duplicate + "REVERT", "execute_as", "REVERT"},
		"the login's own user":     {"EXECUTE AS USER = 'dbo' " + duplicate, "execute_as", "REVERT"},
		"REVERT in TRY":            {asClerk, "execute_as", "BEGIN TRY REVERT END TRY BEGIN CATCH END CATCH"},
		"large value cleared":      {setKey("a", 2000), "session_context", "EXEC sp_set_session_context N'a', NULL"},
		"another value made small": {setKey("a", 600) + setKey("b", 600), "session_context", setKey("a", 1)},
		"computed DROP":            {create, "temp_table", "DECLARE @n sysname = LOWER('#T') EXEC ('DROP TABLE ' + @n)"},
		"DROP in another case":     {create, "temp_table", "DROP TABLE IF EXISTS #T"},
		"many uncertain tables":    {"SELECT 1", "", neverCreated},
		"long literal":             {"EXEC ('/*" + strings.Repeat(" ", 100_000) + "*/ CREATE TABLE ##g (a int)')", "global_temp", "DROP TABLE ##g"},
	} {
		for mode, around := range map[string][2]string{"autocommit on": {"SELECT 1", "SELECT 1"}, "autocommit off": {"begin", "commit"}} {
			t.Run(name+", "+mode, virtual(func(t *testing.T) {
				n, srv, _ := startPrepared(t, 1)
				runSteps(t, connectDirectly(t, srv), "CREATE TABLE t (a int PRIMARY KEY) "+duplicate, "CREATE PROCEDURE harmless AS SELECT 1 AS a")
				c, other := n.connect(credentials()), n.connect(credentials())
				runSteps(t, c, around[0], tt.begin, around[1])
				if got := pinReasons(n); got != tt.pin {
					t.Fatalf("pinned by %q, want %q", got, tt.pin)
				}
				runSteps(t, c, tt.end, around[1])
				awaitUnpinned(t, n)
				assertCondition(t, other, "USER_NAME() = 'dbo'")
			}))
		}
	}
}
