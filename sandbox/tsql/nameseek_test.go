package tsql

import (
	"strings"
	"testing"
)

func TestSeekByNameFindsWhatAScanFinds(t *testing.T) {
	s := testSession(t, testEngine(t), 51)
	run(t, s, "CREATE TABLE Orders (n int) CREATE TABLE items (n int)")
	for condition, want := range map[string]string{
		"o.name = @n":                       "1",
		"o.name = @missing":                 "0",
		"o.type = 'U' AND o.name = @n":      "1",
		"o.type = 'V' AND o.name = @n":      "0",
		"o.name = @missing OR o.type = 'U'": "1",
		"NOT o.name = @n":                   "1",
		"o.name = @n AND EXISTS (SELECT 1 FROM sys.objects o WHERE o.name LIKE 'items')": "1",
	} {
		const declare = "DECLARE @n sysname = N'ORDERS ', @missing sysname = N'none' "
		got := run(t, s, declare+"IF EXISTS (SELECT 1 FROM sys.objects o WHERE "+condition+") PRINT 'found 1' ELSE PRINT 'found 0'")
		if !strings.Contains(got, "found "+want) {
			t.Errorf("%s: %s, want %s", condition, got, want)
		}
	}
}
