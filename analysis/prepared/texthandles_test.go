package prepared

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestTextHandles(t *testing.T) {
	for text, want := range map[string]string{
		"EXEC sp_execute 7, 1": "EXEC sp_execute #, 1",
		"sp_execute 7":         "sp_execute #",
		"exec @r = dbo.SP_Execute 7 SELECT 7 EXEC sp_execute\t8":    "exec @r = dbo.SP_Execute # SELECT 7 EXEC sp_execute\t#",
		"EXEC sp_execute -- 7\n /* 8 */ 9":                          "EXEC sp_execute -- 7\n /* 8 */ #",
		"SELECT 'EXEC sp_execute 7' -- sp_execute 7":                "SELECT 'EXEC sp_execute 7' -- sp_execute 7",
		"EXEC('EXEC sp_execute 7, ''a'' EXEC sp_execute 8')":        "EXEC('EXEC sp_execute #, ''a'' EXEC sp_execute #')",
		"DECLARE @s nvarchar(99) = N'EXEC sp_execute 7' EXEC (@s)":  "DECLARE @s nvarchar(99) = N'EXEC sp_execute #' EXEC (@s)",
		"EXEC sp_executesql N'EXEC sp_execute 7' EXEC sp_execute 8": "EXEC sp_executesql N'EXEC sp_execute #' EXEC sp_execute #",
		"EXEC('EXEC(''EXEC sp_execute 7, a'')')":                    "EXEC('EXEC(''EXEC sp_execute #, a'')')",
		"EXEC sp_execute 7, " + strings.Repeat("'", 1<<20):          "EXEC sp_execute #, " + strings.Repeat("'", 1<<20), // scanning the quotes must take linear time
		"EXEC sp_execute 7.5 EXEC sp_execute @h, 7":                 "EXEC sp_execute 7.5 EXEC sp_execute @h, 7",
		"EXEC sp_execute 99999999999 SELECT 'open":                  "EXEC sp_execute 99999999999 SELECT 'open",
	} {
		b := tds.AppendUTF16(nil, text)
		got, from := "", 0
		for _, h := range TextHandles(b) {
			got += tds.DecodeUTF16(b[from:h.From]) + "#"
			from = h.To
		}
		if got += tds.DecodeUTF16(b[from:]); got != want {
			t.Errorf("%s\ngives\n%s", text, got)
		}
	}
}

// In these texts, every 7 is a handle that must be found. Every 8 must be left
// alone, because it is part of a value or cannot be replaced.
func TestValuesAreNotHandles(t *testing.T) {
	for _, text := range []string{
		"EXEC sp_executesql N'EXEC sp_execute 7, @b', N'@b ntext', N'EXEC sp_execute 8'",
		"EXEC('PRINT ''EXEC sp_execute 8'' -- EXEC sp_execute 8') PRINT 'EXEC sp_execute 8'",
		"EXEC('PRINT ''' + 'EXEC sp_execute 8' + ''' EXEC sp_execute 7, ' + @v)",
		"SET @s = 'EXEC sp_execute 8' EXEC (@s) INSERT t VALUES (@s)",
		"SET @s = 'EXEC ' SET @s += 'sp_execute 7' EXEC sp_executesql @stmt = @s",
		"EXEC('EXEC sp_execute 8' + '8') EXEC('EXEC sp_execute 8') AT other",
		"EXEC [sys].[sp_execute];1 @handle = 7 SELECT sp_execute 8",
		"EXEC('EXEC sp_\\\r\nexecute 7') EXEC('EXEC sp_execute 7')",
		"CREATE OR ALTER PROC p AS EXEC sp_execute 8",
		"SET @a = 'EXEC sp_execute 7' SET @b = @a EXEC (@b) EXEC (@b)",
		"SET @a = 'EXEC sp_execute 8' SET @b = @a EXEC (@a) INSERT t VALUES (@b)",
		"SET @s = 'EXEC sp_execute 8' SET @n = LEN(@s) EXEC (@s)",
		"SET @s = 'EXEC sp_execute 8' EXEC (@s) EXEC p @s OUTPUT",
		"UPDATE t SET @s = c = 'EXEC sp_execute 8' EXEC (@s)",
	} {
		b := tds.AppendUTF16(nil, text)
		for _, h := range TextHandles(b) {
			b[h.From] = '#'
		}
		if got := tds.DecodeUTF16(b); got != strings.ReplaceAll(text, "7", "#") {
			t.Errorf("%s\ngives\n%s", text, got)
		}
	}
}

func TestOnlyExecutedTextPins(t *testing.T) {
	h := NewStore(Limits{}).NewHandles()
	for text, want := range map[string]Pin{
		"EXEC sp_prepare @h OUTPUT, NULL, N'SELECT 1'":                 PinText,
		"{call sp_prepare(@h OUTPUT, NULL, N'SELECT 1')}":              PinText,
		"EXEC('EXEC @r = sys.sp_prepexec ' + @rest)":                   PinText,
		"DECLARE @n int, @p sysname = N'sp_prepare' EXEC @p @h OUTPUT": PinText,
		"SET @s = N'EXEC sp_cursoropen @c OUTPUT' PRINT @s EXEC (@s)":  PinText,
		"SELECT sp_prepare FROM waits -- EXEC sp_prepare":              "",
		"EXEC sp_helptext 'sp_prepare'":                                "",
		"EXEC('SELECT ''EXEC sp_prepexec''')":                          "",
		"EXEC sp_executesql N'SELECT @v', N'@v text', 'sp_cursoropen'": "",
	} {
		if d := DecideText(tds.AppendUTF16(nil, text), &h, nil, tds.V74); d.Pin != want {
			t.Errorf("%s: pin %q", text, d.Pin)
		}
	}
}
