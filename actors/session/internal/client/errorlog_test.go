package client

import (
	"strings"
	"testing"
)

func TestRefusedLoginIsExplained(t *testing.T) {
	for number, want := range map[int32]string{
		18456: "Check the credentials", 18470: "is disabled", 18486: "is locked out", 18487: "has expired", 18488: "must be changed", 12345: "error 12345.",
	} {
		if got := explainRefusedLogin(number); !strings.Contains(got, want) {
			t.Errorf("error %d: %q", number, got)
		}
	}
}
