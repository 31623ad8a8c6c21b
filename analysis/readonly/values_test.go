package readonly

import (
	"strings"
	"testing"
)

func TestMentionsSessionState(t *testing.T) {
	for text, want := range map[string]bool{
		"EXEC report '1 SAVE TRAN s'":  true,
		"save\r\n\t Transaction [a b]": true,
		"n = @@Spid":                   true,
		"@@@spid":                      true,
		"EXEC SaveTransaction":         false,
		"EXEC save_transaction @spid":  false,
		"save the transaction":         false,
		"save tra":                     false,
		"":                             false,
	} {
		utf16 := strings.Join(strings.Split(text, ""), "\x00")
		for _, request := range []string{text, "\xe7" + utf16} {
			if got := MentionsSessionState([]byte(request)); got != want {
				t.Errorf("%q: %v", request, got)
			}
		}
	}
}
