package statement

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestGuardIdentity(t *testing.T) {
	// Braces enclose the reads that get a guard.
	for _, marked := range []string{
		"EXEC p UPDATE t SET n = 2 WHERE id={@@IDENTITY}",
		"EXEC p; IF {scope_identity ( )}>0 PRINT {@@identity}",
		"SELECT CASE WHEN 1 = 0 THEN 0 ELSE {@@IDENTITY} END, '@@IDENTITY' -- @@IDENTITY",
		"EXEC p @@IDENTITY DECLARE @v varchar(50) = {@@IDENTITY} RAISERROR('%d', 0, 1, @@IDENTITY)",
		"EXEC ('SELECT ''a'', {@@IDENTITY}') EXEC sp_executesql @stmt = N'SELECT {@@IDENTITY}', N'@a int', @@IDENTITY",
		"p @@IDENTITY",
		"EXEC ('SELECT @@IDENTITY') AT other",
		"EXEC @r = db..[sp_executesql] N'SELECT {@@IDENTITY}' EXEC other.db..sp_executesql N'SELECT @@IDENTITY'",
		"SELECT @@IDENTITY, 'unterminated",
		"EXEC p 'SELECT @@IDENTITY'",
		"SELECT @@IDENTITY CREATE TABLE t (n int DEFAULT @@IDENTITY)",
		"EXEC ('CREATE VIEW v AS SELECT @@IDENTITY AS n')",
		"SELECT scope_identity FROM t EXEC",
	} {
		want := ""
		if strings.Contains(marked, "{") {
			want = strings.NewReplacer("{", " CAST(CAST(", "}", " AS numeric(37, 0)) AS numeric(38, 0))").Replace(marked)
		}
		text := strings.NewReplacer("{", "", "}", "").Replace(marked)
		if got := tds.DecodeUTF16(GuardIdentity(toUTF16(text))); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
