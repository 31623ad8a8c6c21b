package sandbox

import (
	"testing"

	"sluice.internal/sluice.git/sandbox/tsql"
	"sluice.internal/sluice.git/tds"
)

// Drivers write through a cursor by the names in TABNAME and COLINFO, and exclude hidden columns
// from the result.
func TestCursorNamesItsTable(t *testing.T) {
	s := start(t, Options{Databases: []string{"app1"}})
	c := connect(t, s, tds.Login7{Database: "app1"})
	c.batch("CREATE TABLE t (id int NOT NULL PRIMARY KEY, s nvarchar(20) NULL)")
	ts := c.batch("DECLARE @c int, @scroll int = 1, @concur int = 4, @n int EXEC sp_cursoropen @c OUTPUT, N'SELECT id, s AS other, 1 AS one FROM t', @scroll OUTPUT, @concur OUTPUT, @n OUTPUT")
	name := tds.AppendUTF16([]byte{1, 0}, "t")
	table := append(tds.AppendUTF16([]byte{2, 3, 0}, "dbo"), name...)
	if tk := find(ts, tds.TokenTabName); tk == nil {
		t.Fatalf("no TABNAME in %v", ts)
	} else if string(tk.body) != string(table) {
		t.Errorf("TABNAME is %x, want %x", tk.body, table)
	}
	info := append([]byte{1, 1, colInfoKey, 2, 1, colInfoDifferentName}, tds.AppendUTF16([]byte{1}, "s")...)
	info = append(info, 3, 0, colInfoExpression, 4, 0, colInfoExpression|colInfoHidden)
	if tk := find(ts, tds.TokenColInfo); tk == nil {
		t.Fatalf("no COLINFO in %v", ts)
	} else if string(tk.body) != string(info) {
		t.Errorf("COLINFO is %x, want %x", tk.body, info)
	}
	if plain := appendBrowse(nil, []tsql.Column{{Name: "a"}}); plain != nil {
		t.Errorf("a plain result has %x", plain)
	}
}

// R2DBC's driver fetches from a cursor only if the DONEINPROC of its opening has the MORE bit.
func TestCursorOpeningIsAStatement(t *testing.T) {
	s := start(t, Options{Databases: []string{"app1"}})
	c := connect(t, s, tds.Login7{Database: "app1"})
	out := tsql.Param{Type: intType, Output: true}
	ts := c.call(rpc("", tds.ProcCursorOpen, out, param("", nvType, "SELECT 1 AS n"), param("", intType, int64(4)), param("", intType, int64(0x2001)), out))
	if d := find(ts, tds.TokenDoneInProc); d == nil || d.done.Status != tds.DoneMore || find(ts, tds.TokenRow) != nil {
		t.Errorf("%v", ts)
	}
}
