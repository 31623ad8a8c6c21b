package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestNetState(t *testing.T) {
	const lock, unlock = "EXEC sp_getapplock 'a', 'Exclusive', 'Session' ", "EXEC sp_releaseapplock 'a', 'Session' "
	for text, want := range map[string][2]ReasonSet{ // left and ended
		"CREATE TABLE #t (n int)":                                         {SetOf(TempTable)},
		"IF 1 = 1 CREATE TABLE #t (n int)":                                {},
		"IF 1 = 1 BEGIN SELECT 1 n INTO ##t END":                          {},
		"IF 1 = 1 RETURN CREATE TABLE #t (n int)":                         {},
		"IF 1 = 1 SET IDENTITY_INSERT t ON":                               {SetOf(IdentityInsert)},
		"BEGIN TRY CREATE TABLE #t (n int) END TRY BEGIN CATCH END CATCH": {SetOf(TempTable)},
		"CREATE TABLE #t (n int) DROP TABLE #t CREATE TABLE #t (n int)":   {SetOf(TempTable)},
		"CREATE TABLE #t (n int) DROP TABLE #other":                       {SetOf(TempTable), SetOf(TempTable)},
		"CREATE TABLE #t (n int) DROP TABLE IF EXISTS #T":                 {},
		"CREATE TABLE #t (n int) IF 1 = 1 DROP TABLE #t":                  {},
		"EXECUTE AS USER = 'u'":                                           {SetOf(ExecuteAs)},
		"EXECUTE AS USER = 'u' REVERT":                                    {},
		"REVERT":                                                          {0, SetOf(ExecuteAs)},
		lock:                                                              {SetOf(AppLock)},
		lock + unlock:                                                     {},
		unlock:                                                            {0, SetOf(AppLock)},
		"DECLARE @c int EXEC sp_cursoropen @c OUTPUT, N'SELECT 1'":        {},
		"INSERT BULK t (n int)":                                           {},
		"INSERT t VALUES (@@SPID)":                                        {},
		"EXEC (@q)":                                                       {},
		"SELECT 'unterminated":                                            {},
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
		"SET CONCAT_NULL_YIELDS_NULL ON":       {1 << ConcatNullYieldsNull, 0},
		"SET CONCAT_NULL_YIELDS_NULL OFF":      {0, 1 << ConcatNullYieldsNull},
		"SET ANSI_PADDING, ANSI_WARNINGS, QUOTED_IDENTIFIER, ANSI_NULL_DFLT_ON ON SET CURSOR_CLOSE_ON_COMMIT OFF SET TEXTSIZE -1": {
			1<<AnsiPadding | 1<<AnsiWarnings | 1<<QuotedIdentifier | 1<<AnsiNullDfltOn | 1<<TextSize, 0,
		},
		"SET TEXTSIZE 0": {0, 1 << TextSize},
	} {
		v := Judge{}.Batch(tds.AppendUTF16(nil, text), true, Settings{})
		if got := [2]Options{v.KnownChanges(LoginDefaults(false)), v.KnownChanges(LoginDefaults(true))}; got != want {
			t.Errorf("%s: got %b, want %b", text, got, want)
		}
	}
}

func TestLastAssignmentsDecideWhatIsKnownToChange(t *testing.T) {
	const setKey = "EXEC sp_set_session_context N'k', "
	code := &fakeCode{modules: map[string]*Module{}}
	j := Judge{Code: code}
	for _, p := range [][2]string{
		{"key", "@u int AS " + setKey + "@u"},
		{"outer_key", "@other int, @v int AS EXEC [key] @u = @v"},
		{"key7", "AS " + setKey + "7"},
		{"next_key", "@u int AS SET @u += 1 " + setKey + "@u"},
		{"either_key", "@u int AS IF @u > 0 " + setKey + "@u ELSE " + setKey + "NULL"},
		{"brief_key", "AS " + setKey + "1 IF @@ERROR <> 0 RETURN " + setKey + "NULL"},
		{"info", "@b varbinary(128) AS SET CONTEXT_INFO @b"},
		{"cast_info", "@U int AS DECLARE @b varbinary(128) SET @b = CAST(@U AS varbinary(128)) SET CONTEXT_INFO @b"},
		{"name_info", "@n varchar(9) AS DECLARE @b binary(128) = CONVERT(binary(128), @n); SET CONTEXT_INFO @b"},
		{"long_info", "@u int AS DECLARE @b varbinary(128) = CAST(@u AS binary(4)) SET @b += 0x01 SET CONTEXT_INFO @b"},
		{"brief_info", "AS SET CONTEXT_INFO 0x07 SET CONTEXT_INFO 0x"},
		{"saved_info", "AS DECLARE @b varbinary(128) = CONTEXT_INFO() SET CONTEXT_INFO 0x07 SET CONTEXT_INFO @b"},
		{"debug", "@on int AS IF @on = 1 SELECT 1 n INTO ##debug"},
	} {
		code.modules[p[0]] = j.Module("CREATE PROCEDURE p " + p[1])
	}
	code.modules["joined"] = Join(code.modules["brief_info"], code.modules["brief_key"])
	for _, tc := range []struct {
		before, text string
		changes      bool
	}{
		{"", "BEGIN TRY SET NOCOUNT ON SET NOCOUNT OFF END TRY BEGIN CATCH SELECT 1 END CATCH", false},
		{"", "SET NOCOUNT ON IF @@ERROR <> 0 RETURN SET NOCOUNT OFF", false},
		{"", "IF 1 = 1 SET NOCOUNT OFF", false},
		{"SET NOCOUNT ON", "IF 1 = 1 SET NOCOUNT OFF", true},
		{"", "IF 1 = 1 BEGIN SET ROWCOUNT 1 SET ROWCOUNT 0 END ELSE BEGIN SET ROWCOUNT 2 SET ROWCOUNT 0 END", false},
		{"", "IF 1 = 1 SET DATEFORMAT dmy ELSE SET DATEFORMAT mdy", true},
		{"", "IF 1 = 1 SET DATEFORMAT mdy ELSE SET DATEFORMAT dmy", true},
		{"", "IF 1 = 1 SET DATEFORMAT dmy ELSE IF 2 = 2 BEGIN SET DATEFORMAT mdy END", true},
		{"", "IF 1 = 1 SET DATEFORMAT dmy ELSE SET DATEFORMAT ymd IF 1 = 1 RETURN SET DATEFORMAT mdy", false},
		{"", "SET DATEFORMAT dmy IF 1 = 0 SET DATEFORMAT mdy", true},
		{"", "SET NOCOUNT ON BEGIN TRY SELECT 1 END TRY BEGIN CATCH SET NOCOUNT OFF END CATCH", true},
		{"", "DECLARE @d int SET @d = @@DATEFIRST SET DATEFIRST 1 SET DATEFIRST @d", false},
		{"", "DECLARE @l sysname = @@LANGUAGE SET LANGUAGE german SET LANGUAGE @l", false},
		{"", "DECLARE @d int = @@DATEFIRST - 1 SET DATEFIRST @d", true},
		{"", "DECLARE @d int = @@DATEFIRST, @e int = 2 SET DATEFIRST @d SET DATEFIRST @e", true},
		{"", "SET DATEFIRST 1 DECLARE @d int = @@DATEFIRST SET DATEFIRST @d", true},
		{"", "EXEC key7", true},
		{setKey + "7", "EXEC key7", false},
		{setKey + "7", "EXEC [key] 7", false},
		{setKey + "7", "EXEC [key] 8", true},
		{setKey + "7", "EXEC [key] @unknown", true},
		{setKey + "7", "EXEC outer_key 8, 7", false},
		{setKey + "7", "EXEC outer_key 7, 8", true},
		{setKey + "7", "EXEC next_key 7", true},
		{setKey + "7", "EXEC sp_executesql N'EXEC [key] @p', N'@p int', 7", false},
		{setKey + "7", "EXEC key7 EXEC ('EXEC sp_set_session_context N''k'', 8')", true},
		{"", "EXEC either_key 7", true},
		{"", "EXEC brief_key", false},
		{setKey + "7", "EXEC brief_key", true},
		{"", setKey + "1 IF @@ERROR <> 0 RETURN " + setKey + "NULL", false},
		{"SET CONTEXT_INFO 0x0700", "EXEC info 0x07", false},
		{"SET CONTEXT_INFO 0x70", "EXEC info 0x7", true},
		{"SET CONTEXT_INFO 0x0000000700", "EXEC cast_info 7", false},
		{"SET CONTEXT_INFO 0x00000007", "EXEC cast_info 8", true},
		{"SET CONTEXT_INFO 0x00000007", "EXEC long_info 7", true},
		{"SET CONTEXT_INFO 0x416C", "EXEC name_info 'Al'", false},
		{"SET CONTEXT_INFO 0x416C", "EXEC name_info 'al'", true},
		{"", "EXEC brief_info", false},
		{"", "EXEC joined", false},
		{"SET CONTEXT_INFO 0x01", "EXEC brief_info", true},
		{"SET CONTEXT_INFO 0x01", "EXEC saved_info", false},
		{"", "SET CONTEXT_INFO 0x01 EXEC saved_info", true},
		{"", "EXEC ('SET CONTEXT_INFO 0x07')", true},
		{"", "EXEC debug 0", false},
	} {
		before := j.Batch(tds.AppendUTF16(nil, tc.before), true, Settings{}).Settings
		v := j.Batch(tds.AppendUTF16(nil, tc.text), true, before)
		options := v.KnownChanges(LoginDefaults(true).WithLanguage("us_english"))
		if left, _ := v.NetState(); (left != 0 || options != 0) != tc.changes {
			t.Errorf("%s, after %q: got the options %b and the state %b", tc.text, tc.before, options, left)
		}
	}
}
