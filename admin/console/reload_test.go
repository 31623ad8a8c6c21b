package console

import (
	"fmt"
	"testing"
)

func TestParseReload(t *testing.T) {
	for text, want := range map[string]string{
		"":                                      "0 []",
		"FALLBACKS 2":                           "2 []",
		"redirect 'a=b'":                        "0 [a=b]",
		"FALLBACKS 2 REDIRECT 'a=b', 'o''n=b2'": "2 [a=b o'n=b2]",
		"FALLBACKS 0":                           "error",
		"REDIRECT":                              "error",
		"REDIRECT 'a'":                          "error",
		"REDIRECT 'a=b',":                       "error",
		"REDIRECT 'a=b' 'c=d'":                  "error",
	} {
		got := "error"
		if fallbacks, redirects, ok := parseReload(tokenize(text)); ok {
			got = fmt.Sprint(fallbacks, " ", redirects)
		}
		if got != want {
			t.Errorf("RELOAD %s: got %q, want %q", text, got, want)
		}
	}
}
