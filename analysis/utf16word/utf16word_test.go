package utf16word

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

func encode(s string) (b []byte) {
	for _, u := range utf16.Encode([]rune(s)) {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	return b
}

func TestMatch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text          []byte
		word          string
		equal, prefix bool
	}{
		{nil, "", true, true},
		{nil, "use", false, false},
		{encode("Sp_Who2"), "sP_wHO2", true, true},
		{encode("USE db"), "use", false, true},
		{encode("us"), "use", false, false},
		{encode("usa"), "use", false, false},
		{encode("use")[:5], "use", false, false},
		{encode("user")[:7], "use", false, true},
		{encode("u\u0173e"), "use", false, false},   // the low byte of U+0173 is 's'
		{encode("\u212Aey"), "key", false, false},   // Unicode folds the Kelvin sign to 'k'
		{encode("\u00C3\u00A9"), "é", false, false}, // Latin-1 characters equal to the word's UTF-8 bytes
	} {
		if got := Equal(c.text, c.word); got != c.equal {
			t.Errorf("Equal(%q, %q) = %v", c.text, c.word, got)
		}
		if got := HasPrefix(c.text, c.word); got != c.prefix {
			t.Errorf("HasPrefix(%q, %q) = %v", c.text, c.word, got)
		}
	}
}

func TestOnlyASCIILettersFold(t *testing.T) {
	t.Parallel()
	for a := range 256 {
		for b := range 256 {
			word := string([]byte{byte(b)})
			want := a < 0x80 && b < 0x80 && strings.EqualFold(string(rune(a)), word)
			if got := Equal([]byte{byte(a), 0}, word); got != want {
				t.Fatalf("Equal(%#x, %#x) = %v", a, b, got)
			}
		}
	}
}

func TestMatchDoesNotAllocate(t *testing.T) {
	text := encode("SP_EXECUTESQL")
	allocs := testing.AllocsPerRun(10, func() {
		if !Equal(text, "sp_executesql") {
			t.Error("no match")
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
