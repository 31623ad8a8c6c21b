package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestReadTransactionText(t *testing.T) {
	begin, commit, rollback := tds.TMBegin, tds.TMCommit, tds.TMRollback
	for text, want := range map[string]TransactionText{
		"BEGIN TRAN":                  {TransMgr: tds.TransMgr{Type: begin}},
		"begin transaction ;":         {TransMgr: tds.TransMgr{Type: begin}},
		"COMMIT":                      {TransMgr: tds.TransMgr{Type: commit}},
		" commit\r\n tran":            {TransMgr: tds.TransMgr{Type: commit}},
		"begin\u00a0tran\f":           {TransMgr: tds.TransMgr{Type: begin}},
		"ROLLBACK WORK":               {TransMgr: tds.TransMgr{Type: rollback}},
		"ROLLBACK TRANSACTION":        {TransMgr: tds.TransMgr{Type: rollback}},
		"IF @@TRANCOUNT > 0 ROLLBACK": {TransMgr: tds.TransMgr{Type: rollback}, Guarded: true},
		"IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION": {TransMgr: tds.TransMgr{Type: commit, BeginNext: true}, Guarded: true, First: 52},
		"COMMIT TRAN; BEGIN TRAN":                     {TransMgr: tds.TransMgr{Type: commit, BeginNext: true}, First: 26},
	} {
		if got, ok := ReadTransactionText(tds.AppendUTF16(nil, text)); !ok || got.TransMgr.Type != want.Type || got.BeginNext != want.BeginNext || got.Guarded != want.Guarded || got.First != want.First {
			t.Errorf("%q: %+v, %v", text, got, ok)
		}
	}
	for _, text := range []string{
		"", "BEGIN", "TRAN", "BEGIN TRAN t", "BEGIN TRAN SELECT 1", "BEGIN TRAN COMMIT", "COMMIT TRAN t", "ROLLBACK s", "SELECT 1 COMMIT", "COMMIT BEGIN", "COMMIT BEGIN TRAN t",
		"IF @@TRANCOUNT > 1 COMMIT", "IF @@TRANCOUNT > 0 BEGIN TRAN", "BEGIN DISTRIBUTED TRAN", "BEGIN TRAN -- now", "COMMIT COMMIT", "BEGIN TRÄN", strings.Repeat(" ", 200) + "COMMIT",
	} {
		if got, ok := ReadTransactionText(tds.AppendUTF16(nil, text)); ok {
			t.Errorf("%q is taken for %+v", text, got)
		}
	}
}
