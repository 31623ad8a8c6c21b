package web

import (
	"strings"
	"testing"
)

func TestNamesOfTenantsTakeOneLine(t *testing.T) {
	if got := oneLine("a\nb\t\"c\x00"); strings.ContainsAny(got, "\n\t\x00") || oneLine("") != "-" {
		t.Errorf("a name of several lines becomes %q", got)
	}
}
