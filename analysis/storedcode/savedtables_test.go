package storedcode

import (
	"errors"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// needsTable reports whether a request needs its client's table #t.
func needsTable(k *Client, text string, code statement.Code) (bool, *Lookup) {
	v := statement.Judge{Code: code, FollowsTables: true}.Batch(utf16Of(text), true, statement.Settings{})
	reach := statement.ReachOf(&v, new(statement.State))
	if reach.Unknown || reach.Named.Has("#t") {
		return true, nil
	}
	check := k.CheckTables(&reach, &v)
	return check.Unknown, check.Lookup
}

func TestWhichStoredCodeNeedsTables(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		r.change("CREATE SYNONYM scratch FOR #t", "CREATE VIEW ids AS SELECT OBJECT_ID('x') AS a", "CREATE VIEW outer_ids AS SELECT a FROM ids",
			"CREATE FUNCTION width(@n sysname) RETURNS int AS BEGIN RETURN COL_LENGTH(@n, 'a') END", "CREATE PROC measures AS SELECT dbo.width('x')",
			"CREATE TABLE noted (a int)", "CREATE TRIGGER notes ON noted AFTER INSERT AS INSERT scratch VALUES (1)",
			"CREATE TABLE tested (a int)", "CREATE TRIGGER tests ON tested AFTER INSERT AS SELECT a FROM outer_ids",
			"CREATE TABLE copied (a int)", "CREATE TRIGGER copies ON copied AFTER INSERT AS INSERT t (a) SELECT a FROM plain")
		for text, want := range map[string]bool{
			"SELECT a FROM t": false, "SELECT a FROM plain, sums": false, "SELECT a FROM dbo.list()": false, "SELECT a FROM other.dbo.t": false,
			"SELECT a FROM scratch": true, "SELECT a FROM t, outer_ids": true, "SELECT dbo.width(@p)": true,
			"SELECT a FROM outer_view": false, "SELECT a FROM linked": true, "EXEC reader": false, "EXEC measures": true,
			"DELETE t": false, "DELETE scratch": true, "INSERT noted VALUES (1)": true, "INSERT tested VALUES (1)": true, "INSERT copied VALUES (1)": false,
		} {
			k := r.read("SELECT 1")
			if summaries := k.Request(k.analyze(text), false); summaries != nil {
				summaries.Wait(time.Now().Add(MaxWait), nil)
			}
			k.analyze(text)
			needs, lookup := needsTable(&k.Client, text, &k.Client)
			if lookup != nil {
				if !needs {
					t.Errorf("%s runs without the tables before its code is read", text)
				}
				lookup.Wait(time.Now().Add(MaxWait), nil)
				k.analyze(text)
				needs, lookup = needsTable(&k.Client, text, &k.Client)
			}
			if needs != want || lookup != nil {
				t.Errorf("%s: needs the tables: %t; awaits a lookup: %t", text, needs, lookup != nil)
			}
		}
	})
}

func TestTrialSendsTheQueriesForSavedTables(t *testing.T) {
	withReadRig(t, func(r *readRig) {
		session := r.login(false)
		for _, part := range []string{"CHARINDEX(N'#'", "DATEADD(minute, -2"} {
			refused := errors.New("refused")
			err := Try(roundtrip.CatalogReads, "db", func(q Query) ([]string, error) {
				if strings.Contains(q.Text, part) {
					return nil, refused
				}
				return session(Batch(q))
			}, new(roundtrip.Timings))
			if !errors.Is(err, refused) {
				t.Errorf("a failure of the query with %s gives %v", part, err)
			}
		}
	})
}

func TestNamesNeedTablesWithoutALibrary(t *testing.T) {
	for text, want := range map[string]bool{"SELECT 1": false, "SET NOCOUNT ON": false, "SELECT a FROM t": true, "SELECT dbo.f()": true} {
		if needs, _ := needsTable(new(Client), text, nil); needs != want {
			t.Errorf("%s: %t", text, needs)
		}
	}
}
