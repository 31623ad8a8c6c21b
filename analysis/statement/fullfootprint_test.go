package statement

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestFullFootprint(t *testing.T) {
	for _, test := range []struct {
		text    string
		want    readonly.Obstacle
		objects string
	}{
		{"SELECT 1 FROM a", readonly.None, "a"},
		{"SELECT 1 FROM a DELETE #t SELECT dbo.f(1) FROM b WITH (UPDLOCK)", readonly.Writes, "a dbo.f() b"},
		{"INSERT #t EXEC p EXEC ('SELECT 1 FROM a')", readonly.Writes, "p! a"},
		{"BEGIN TRAN SELECT x FROM a COMMIT TRAN SELECT x FROM b ROLLBACK TRAN", readonly.ControlsTransaction, "a b"},
		{"DECLARE @q nvarchar(99) = 'SELECT 1 FROM a, dbo.' + @table EXEC (@q)", readonly.DynamicSQL, "a"},
		{"DELETE #t SELECT @@SPID FROM a", readonly.SessionID, ""},
		{"EXEC ('DELETE #t SELECT CURRENT_TRANSACTION_ID()')", readonly.TransactionID, ""},
		{"DECLARE @q nvarchar(99) = 'SELECT @@SPID' EXEC (@q)", readonly.SessionID, ""},
		{"COMMIT SET TRAN ISOLATION LEVEL SNAPSHOT", readonly.Isolation, ""},
		{"BEGIN TRAN SAVE TRAN s", readonly.Nested, ""},
		{"BEGIN TRAN t WITH MARK 'm'", readonly.Nested, ""},
		{"COMMIT BEGIN DISTRIBUTED TRAN", readonly.Nested, ""},
		{"EXEC sp_getbindtoken @t OUTPUT", readonly.TransactionID, ""},
		{"EXEC sp_bindsession 't'", readonly.TransactionID, ""},
		{"DELETE s.d.dbo.t", readonly.Remote, ""},
		{"EXEC s.d.dbo.p", readonly.Remote, ""},
		{"EXEC (@q) AT s", readonly.Remote, ""},
	} {
		t.Run(test.text, func(t *testing.T) {
			j := cachingJudge(test.text)
			for _, j.FullFootprint = range []bool{false, true, false} { // both kinds share the caches
				inFormsOf(j, test.text, func(form string, v *Verdict) {
					got, objects := v.Obstacle(), describeObjects(&v.reads.Footprint)
					switch {
					case v.FullFootprint() != j.FullFootprint:
						t.Fatalf("%s: full is %t", form, v.FullFootprint())
					case j.FullFootprint && (got != test.want || objects != test.objects):
						t.Fatalf("%s: %q with %q", form, got, objects)
					case !j.FullFootprint && got != readonly.None && objects != "":
						t.Fatalf("%s: %q after an obstacle", form, objects)
					}
				})
			}
		})
	}
}

func TestFootprintWithGapIsNotFull(t *testing.T) {
	j := Judge{FullFootprint: true}
	text, body := u16("DELETE t "), executeSQL("DELETE t", "")
	scan := j.NewScan(BatchText, Settings{})
	scan.Add(text)
	var many strings.Builder
	for i := range 300 {
		fmt.Fprintf(&many, "DELETE t%0100d ", i)
	}
	whole := func(text string) Verdict { return j.Batch(u16(text), true, Settings{}) }
	for i, v := range []Verdict{
		{},
		scan.Peek(), scan.Abandon(), j.Batch(text, false, Settings{}), j.RPC(body, false, Settings{}),
		j.RPC(body[:len(body)-1], true, Settings{}), Judge{Blind: true, FullFootprint: true}.Batch(text, true, Settings{}),
		whole(many.String()), whole("DELETE t SELECT 'a"), whole("DELETE t EXEC ('SELECT (')"), whole("DELETE t SELECT 1 FROM [a\x01]"),
	} {
		if v.FullFootprint() {
			t.Errorf("verdict %d is full", i)
		}
	}
}

func TestFootprintOfImpersonatingModule(t *testing.T) {
	for text, want := range map[string]bool{
		"PROC p AS SELECT 1 AS login, 'EXECUTE AS OWNER'":                       false,
		"PROC p WITH EXECUTE AS CALLER AS SELECT 1":                             false,
		"PROC p WITH RECOMPILE, EXEC AS OWNER AS SELECT @@SPID":                 true,
		"PROC p WITH EXECUTE AS 'caller' AS SELECT 1":                           true,
		"PROC p AS SELECT @@SPID EXECUTE AS USER = 'u'":                         true,
		"PROC p AS EXEC ('SELECT 1') AS LOGIN = 'u'":                            true,
		"PROC p AS EXEC ('SETUSER @u')":                                         true,
		"FUNCTION f() RETURNS int WITH EXECUTE AS SELF AS BEGIN RETURN 1 END":   true,
		"FUNCTION f() RETURNS int WITH EXECUTE AS CALLER AS BEGIN RETURN 1 END": false,
	} {
		if got := FootprintOf("CREATE "+text, strings.HasPrefix(text, "PROC")).Impersonates; got != want {
			t.Errorf("%s: %t", text, got)
		}
	}
}

func TestHazards(t *testing.T) {
	const named = readonly.Unbalanced | readonly.LeavesNamed
	for text, want := range map[string]readonly.Hazards{
		"DELETE t EXEC sp_who EXEC sp_help 't' EXEC ('DELETE t')": 0,
		"BEGIN TRAN sale IF 1 = 0 ROLLBACK TRAN sale COMMIT":      0,
		"DELETE t EXEC (@q)":                 readonly.UnknownCode,
		"DELETE t EXEC ('EXEC @p')":          readonly.UnknownCode,
		"DELETE t EXEC sp_executesql @q":     readonly.UnknownCode,
		"EXEC sp_execute 1":                  readonly.UnknownCode,
		"EXEC sp_cursoropen @c OUTPUT, @q":   readonly.UnknownCode,
		"COMMIT":                             readonly.Unbalanced,
		"COMMIT TRAN a BEGIN TRAN DELETE t":  readonly.Unbalanced,
		"BEGIN TRAN; DELETE t":               readonly.Unbalanced,
		"IF 1 = 0 BEGIN TRAN a":              named,
		"EXEC ('ROLLBACK BEGIN TRAN [a b]')": named,
		"COMMIT BEGIN TRANSACTION @name":     named,
	} {
		j := cachingJudge(text)
		j.FullFootprint = true
		inFormsOf(j, text, func(form string, v *Verdict) {
			if got := v.reads.Hazards; got != want {
				t.Errorf("%s, %s: %b, want %b", text, form, got, want)
			}
		})
	}
}
