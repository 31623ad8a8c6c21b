package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestReadTransactionBatch(t *testing.T) {
	for text, want := range map[string]TransactionText{
		"BEGIN TRAN":                      {TransMgr: tds.TransMgr{Type: tds.TMBegin}},
		"-- why\nbegin transaction Pay1;": {TransMgr: tds.TransMgr{Type: tds.TMBegin, Name: "Pay1"}},
		"BEGIN TRAN Transação":            {TransMgr: tds.TransMgr{Type: tds.TMBegin, Name: "Transação"}},
		"ROLLBACK TRAN [a]]b]":            {TransMgr: tds.TransMgr{Type: tds.TMRollback, Name: "a]b"}},
		"COMMIT":                          {TransMgr: tds.TransMgr{Type: tds.TMCommit}},
		"IF @@TRANCOUNT > 0 COMMIT":       {TransMgr: tds.TransMgr{Type: tds.TMCommit}, Guarded: true},
	} {
		if got, ok := ReadTransactionBatch(toUTF16(text)); !ok || got.Type != want.Type || got.Name != want.Name || got.Guarded != want.Guarded {
			t.Errorf("%s: %+v, %v", text, got, ok)
		}
	}
	for _, rest := range []string{
		"@name", "t WITH MARK", "t WITH MARK 'x'", "; t", "COMMIT", "RETURN", "order", `"t"`, "'t'", "1", "[]", "[t", "/* t", "a.b", strings.Repeat("n", 33),
	} {
		if got, ok := ReadTransactionBatch(toUTF16("BEGIN TRAN " + rest)); ok {
			t.Errorf("BEGIN TRAN %s: %+v", rest, got)
		}
	}
	for _, text := range []string{"", "BEGIN", "BEGIN;", "BEGIN DISTRIBUTED TRAN", "ROLLBACK TRAN s BEGIN TRAN"} {
		if got, ok := ReadTransactionBatch(toUTF16(text)); ok {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

func TestAnyStatementMayBeginAnImplicitTransaction(t *testing.T) {
	for text, want := range map[string]bool{
		"DENY SELECT ON t TO u": true, "IF EXISTS (SELECT 1 FROM t) PRINT 1": true, "WRITETEXT t.c @p 'x'": true, "DBCC CHECKIDENT (t)": true,
		"SET NOCOUNT ON": false, "IF @@TRANCOUNT > 0 COMMIT": false,
	} {
		v := Judge{}.Batch(toUTF16("SET IMPLICIT_TRANSACTIONS ON; "+text), true, Settings{})
		if got := v.Effects&Implicit != 0; got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}
