package sessionpool

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestDDLWords(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"CREATE PROCEDURE p AS SELECT 1":         true,
		"create   or\r\nalter proc[p] as return": true,
		"SELECT 1;DROP TRIGGER g":                true,
		"DALTER VIEW v AS SELECT 1":              true, // the D is a parameter's length prefix
		"CREATE /* v2 */ FUNCTION f":             true,
		"ALTER -- note\nPROC p":                  true,
		"EXEC('disable trigger g on t')":         true,
		"ALTER TABLE [t] ENABLE TRIGGER ALL":     true,
		"DROP TABLE IF EXISTS t":                 true,
		"DROP TABLE [1]":                         true,
		"GRANT VIEW DEFINITION TO u":             true,
		"DENY EXECUTE TO u":                      true,
		"ALTER AUTHORIZATION ON p TO u":          true,
		"EXEC sys.sp_rename 'a', 'b'":            true,
		"sp_addrolemember":                       true,

		"CREATE TABLE #t (a int) CREATE INDEX i ON #t (a)": false,
		"DROP TABLE IF EXISTS [#t]":                        false,
		"SELECT created, alter_view, [drop], proc FROM t":  false,
		"INSERT notes VALUES ('create a drop-down view')":  false,
		"SELECT 'Grant Smith', 'enable user'":              false,
	} {
		for _, b := range [][]byte{[]byte(text), tds.AppendUTF16([]byte{0xe7}, text)} {
			for cut := range len(b) {
				var d ddlScanner
				if got := d.scan(b[:cut]) || d.scan(b[cut:]) || d.end(); got != want {
					t.Errorf("%q, split at %d: %t", text, cut, got)
					break
				}
			}
		}
	}
}
