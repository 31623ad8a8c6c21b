package tsql

import (
	"strings"
	"testing"
)

func TestBoundState(t *testing.T) {
	e := testEngine(t)
	s := testSession(t, e, 51)
	testSession(t, e, 52)
	run(t, s, "CREATE TABLE tickets (id int IDENTITY) CREATE USER clerk WITHOUT LOGIN")
	for _, c := range []struct{ create, want, remove string }{
		{"CREATE TABLE #t (n int)", "temp_table", "DROP TABLE #t"},
		{"EXEC ('CREATE TABLE #t (n int)') DECLARE @t TABLE (n int)", "", "SELECT 1"},
		{"CREATE TABLE ##t (n int)", "global_temp", "DROP TABLE ##t"},
		{"DECLARE c CURSOR GLOBAL FOR SELECT 1", "cursor", "DEALLOCATE c"},
		{"EXEC sp_getapplock 'a', 'Exclusive', 'Session'", "app_lock", "EXEC sp_releaseapplock 'a', 'Session'"},
		{"BEGIN TRAN EXEC sp_getapplock 'a', 'Exclusive'", "", "COMMIT"},
		{"OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "open_key", "CLOSE SYMMETRIC KEY k"},
		{"SET IDENTITY_INSERT tickets ON", "identity_insert", "SET IDENTITY_INSERT tickets OFF"},
		{"EXECUTE AS USER = 'clerk'", "execute_as", "REVERT"},
	} {
		out := run(t, s, c.create)
		if got := strings.Join(e.BoundState(51), " "); got != c.want || e.BoundState(52) != nil || e.BoundState(53) != nil {
			t.Errorf("%s: %q, want %q in this session alone\n%s", c.create, got, c.want, out)
		}
		run(t, s, c.remove)
		if got := e.BoundState(51); got != nil {
			t.Errorf("%s: %v remains", c.remove, got)
		}
	}
}
