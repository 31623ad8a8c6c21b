package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestNetState(t *testing.T) {
	const lock, unlock = "EXEC sp_getapplock 'a', 'Exclusive', 'Session' ", "EXEC sp_releaseapplock 'a', 'Session' "
	for text, want := range map[string][2]ReasonSet{ // left and ended
		"CREATE TABLE #t (n int)":                                       {SetOf(TempTable)},
		"IF 1 = 1 CREATE TABLE #t (n int)":                              {SetOf(TempTable)},
		"CREATE TABLE #t (n int) DROP TABLE #t CREATE TABLE #t (n int)": {SetOf(TempTable)},
		"CREATE TABLE #t (n int) DROP TABLE #other":                     {SetOf(TempTable), SetOf(TempTable)},
		"CREATE TABLE #t (n int) IF 1 = 1 DROP TABLE #t":                {},
		"EXECUTE AS USER = 'u'":                                         {SetOf(ExecuteAs)},
		"EXECUTE AS USER = 'u' REVERT":                                  {},
		"REVERT":                                                        {0, SetOf(ExecuteAs)},
		lock:                                                            {SetOf(AppLock)},
		lock + unlock:                                                   {},
		unlock:                                                          {0, SetOf(AppLock)},
		"DECLARE @c int EXEC sp_cursoropen @c OUTPUT, N'SELECT 1'": {},
		"INSERT BULK t (n int)":    {},
		"INSERT t VALUES (@@SPID)": {},
		"EXEC (@q)":                {},
		"SELECT 'unterminated":     {},
	} {
		v := Judge{Unseen: PinUnseen}.Batch(tds.AppendUTF16(nil, text), true, Settings{})
		if left, ended := v.NetState(); left != want[0] || ended != want[1] {
			t.Errorf("%s: got %b and %b, want %b", text, left, ended, want)
		}
	}
}

func TestKnownChangesAssumeTheDefaultsThatALoginLacks(t *testing.T) {
	for text, want := range map[string][2]Options{ // without and with fODBC
		"SET NOCOUNT ON":                       {1 << NoCount, 1 << NoCount},
		"SET XACT_ABORT ON SET XACT_ABORT OFF": {},
		"SET ANSI_NULLS ON":                    {1 << AnsiNulls, 0},
		"SET ANSI_NULLS OFF":                   {0, 1 << AnsiNulls},
		"SET TEXTSIZE 0":                       {0, 1 << TextSize},
	} {
		v := Judge{}.Batch(tds.AppendUTF16(nil, text), true, Settings{})
		if got := [2]Options{v.KnownChanges(LoginDefaults(false)), v.KnownChanges(LoginDefaults(true))}; got != want {
			t.Errorf("%s: got %b, want %b", text, got, want)
		}
	}
}
