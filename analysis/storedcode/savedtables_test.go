package storedcode

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

func TestWhichStoredCodeNeedsTables(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SYNONYM scratch FOR #t", "CREATE VIEW ids AS SELECT OBJECT_ID('x') AS a", "CREATE VIEW outer_ids AS SELECT a FROM ids",
			"CREATE FUNCTION width(@n sysname) RETURNS int AS BEGIN RETURN COL_LENGTH(@n, 'a') END")
		for text, want := range map[string]bool{
			"SELECT a FROM t": false, "SELECT a FROM plain, sums": false, "SELECT a FROM dbo.list()": false, "SELECT a FROM other.dbo.t": false,
			"SELECT a FROM scratch": true, "SELECT a FROM t, outer_ids": true, "SELECT dbo.width(@p)": true,
			"SELECT a FROM outer_view": true, "SELECT a FROM linked": true, "EXEC reader": true,
		} {
			k := r.read("SELECT 1")
			if summaries := k.Request(k.analyze(text), false); summaries != nil {
				summaries.Wait(time.Now().Add(MaxWait), nil)
			}
			needs, lookup := k.NeedsTables(k.analyze(text))
			if lookup != nil {
				if !needs {
					t.Errorf("%s runs without the tables before its code is read", text)
				}
				lookup.Wait(time.Now().Add(MaxWait), nil)
				needs, lookup = k.NeedsTables(k.analyze(text))
			}
			if needs != want || lookup != nil {
				t.Errorf("%s: needs the tables: %t; awaits a lookup: %t", text, needs, lookup != nil)
			}
		}
	})
}

func TestNamesNeedTablesWithoutALibrary(t *testing.T) {
	for text, want := range map[string]bool{"SELECT 1": false, "SET NOCOUNT ON": false, "SELECT a FROM t": true, "SELECT dbo.f()": true} {
		v := statement.Judge{}.Batch(utf16Of(text), true, statement.Settings{})
		if needs, _ := new(Client).NeedsTables(&v); needs != want {
			t.Errorf("%s: %t", text, needs)
		}
	}
}
