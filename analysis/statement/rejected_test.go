package statement

import (
	"slices"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

func TestWhichTextsOwnTheirSyntaxError(t *testing.T) {
	judge := Judge{Texts: NewTexts(), FullFootprint: true}
	for text, want := range map[string]bool{
		"SELECT a FROM t WHERE b = 'D'Avila'":      true,
		"INSERT t VALUES ('D'Avila', 'O'Neil')":    true,
		"CREATE TABLE #t (a int) UPDATE t SET":     true,
		"SELECT 'EXEC p' FROM":                     true,
		"EXEC p 'D'Avila'":                         true,
		"EXEC p 1 /* ":                             true,
		"SELECT a FROM t WHERE b = 12EF 3":         true,
		"EXEC p (1":                                true,
		"BEGIN EXEC p":                             true,
		"EXEC p END":                               true,
		"EXEC p":                                   false,
		"p 1":                                      false,
		"{call p}":                                 false,
		"INSERT t EXEC p":                          false,
		"EXEC ('SELECT 1')":                        false,
		"EXEC ('SELECT ''D')":                      false,
		"EXEC sp_executesql N'SELECT (1'":          false,
		"DECLARE @q varchar(9) = 'x' EXECUTE (@q)": false,
		"-- an old line end\rEXEC p":               false,
		"BEGIN TRY EXEC p END TRY BEGIN CATCH THROW END CATCH": false,
	} {
		prepExec := nvarchar(nvarchar(intParam(tds.RPCHeader{ProcID: tds.ProcPrepExec}.Append(nil), "", 0), "", ""), "", text)
		for range 3 { // the last round uses the cache
			for form, v := range map[string]Verdict{
				"batch":         judge.Batch(u16(text), true, Settings{}),
				"sp_executesql": judge.RPC(executeSQL(text, ""), true, Settings{}),
				"sp_prepexec":   judge.RPC(prepExec, true, Settings{}),
			} {
				nothing, ok := v.Rejected()
				if ok != want {
					t.Errorf("%s %q: rejected: %t", form, text, ok)
				}
				if !nothing.Harmless() || nothing.Obstacle() != readonly.None || !nothing.FullFootprint() {
					t.Errorf("%s %q has an effect", form, text)
				}
			}
		}
	}
}

func TestOnlyASingleTextIsRejected(t *testing.T) {
	faulty := executeSQL("SELECT 'D'Avila'", "")
	for name, body := range map[string][]byte{
		"two calls":   slices.Concat(executeSQL("DELETE t", ""), []byte{tds.RPCBatchFlag}, faulty),
		"a procedure": nvarchar(byName("p"), "", "'"),
		"cut":         faulty[:len(faulty)-1],
	} {
		if _, ok := new(Judge{}.RPC(body, true, Settings{})).Rejected(); ok {
			t.Errorf("%s counts as rejected", name)
		}
	}
}
