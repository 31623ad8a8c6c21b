package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestIntoInsertsRows(t *testing.T) {
	for text, want := range map[string]bool{
		"UPDATE t SET a = 1 OUTPUT inserted.a INTO log (a)":             true,
		"WITH c AS (SELECT a FROM t) DELETE c OUTPUT deleted.a INTO @t": true,
		"WAITFOR (RECEIVE TOP (1) message_body FROM q INTO @t)":         true,
		"UPDATE t SET a = 1 OUTPUT inserted.a":                          false,
		"FETCH NEXT FROM c INTO @a":                                     false,
	} {
		v := Judge{}.Text(tds.AppendUTF16(nil, text), false, Settings{})
		if got := v.Effects&Identity != 0; got != want {
			t.Errorf("%s: may change @@IDENTITY: %t, want %t", text, got, want)
		}
	}
}
