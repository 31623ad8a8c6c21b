package prepared

import (
	"bytes"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// Peek agrees with Inspect, and accepts a message truncated anywhere.
func TestPeek(t *testing.T) {
	for name, b := range map[string][]byte{
		"prepare":        captured(t, "tedious-rpc-prepare"),
		"unprepare":      captured(t, "tedious-rpc-unprepare"),
		"prepexec":       captured(t, "odbc-rpc"),
		"procedure":      captured(t, "tedious-rpc-procedure"),
		"chunks":         captured(t, "gomssql-rpc-large"),
		"execute":        message(tds.V74, 1, execute(7, 2), executeSQL("SELECT 1")),
		"without handle": message(tds.V74, 1, callSpec{proc: tds.ProcCursorFetch}, execute(7, 2)),
		"by name":        message(tds.V74, 1, callSpec{proc: tds.ProcExecuteSQL, name: "sp_executesql", stmt: "SELECT 1"}),
	} {
		t.Run(name, func(t *testing.T) {
			r, err := Inspect(b, true, tds.V74)
			if err != nil {
				t.Fatal(err)
			}
			body, want := b[r.Headers.Size:], &r.First
			got, err := Peek(body, tds.V74)
			if err != nil || got.Proc != want.Proc || !bytes.Equal(got.Name, want.Name) || got.HasText() != want.HasText() || !bytes.Equal(got.Stmt.UTF16, want.Stmt.UTF16) {
				t.Errorf("got %+v, %v, want %+v", got, err, want)
			}
			if got.Handle.Kind != want.Handle.Kind || got.Handle.Value != want.Handle.Value {
				t.Errorf("handle %+v, want %+v", got.Handle, want.Handle)
			}
			for n := range min(len(body), 1000) {
				if got, err := Peek(body[:n:n], tds.V74); err == nil && got.Proc != want.Proc {
					t.Fatalf("%d bytes: %+v", n, got)
				}
			}
		})
	}
}
