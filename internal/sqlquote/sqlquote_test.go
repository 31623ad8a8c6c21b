package sqlquote

import "testing"

func TestDelimitersAreDoubled(t *testing.T) {
	const text = "a]'[b"
	for got, want := range map[string]string{Name(text): "[a]]'[b]", String(text): "'a]''[b'", Unicode(text): "N'a]''[b'"} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
