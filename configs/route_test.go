package configs

import (
	"strings"
	"testing"
)

func TestMatchPattern(t *testing.T) {
	tests := []struct {
		pattern, s string
		want       bool
	}{
		{"a", "a", true},
		{"a", "ab", false},
		{"a*", "a", true},
		{"*a", "ba", true},
		{"*", "", true},
		{"a*c", "abbc", true},
		{"a*c", "abbcd", false},
		{"?", "", false},
		{"?", "é", true},
		{"a?c", "abc", true},
		{"*ab*ab", "abab", true},
		{"*ab*ab", "aab", false},
		{"[a]", "a", false},
		{"[a]", "[a]", true},
		{strings.Repeat("*a", 50) + "b", strings.Repeat("a", 1000), false}, // must not take exponential time
	}
	for _, tt := range tests {
		if got := MatchPattern([]rune(tt.pattern), []rune(tt.s)); got != tt.want {
			t.Errorf("%q on %q: %v", tt.pattern, tt.s, got)
		}
	}
}

func TestRouteWithOnlyAnEmptyOption(t *testing.T) {
	for _, option := range []string{"ignores_errors", "pooling"} {
		_, err := parse(t, "buckets: [{id: main, host: db, max_connections: 5}]\nroutes:\n  - user: app\n    "+option+":\n")
		if err == nil || !strings.Contains(err.Error(), "a key without a value sets nothing") {
			t.Errorf("%s: %v", option, err)
		}
	}
}

func TestFoldNameAgreesWithEqualFold(t *testing.T) {
	words := []string{"Kunde", "kunde", "\u212aunde", "ΟΔΟΣ", "οδος", "οδοσ", "İ", "i", "I", "ı", "straße", "STRASSE", "É", "é", "e"}
	for _, a := range words {
		for _, b := range words {
			if got := FoldName(a) == FoldName(b); got != strings.EqualFold(a, b) {
				t.Errorf("%s and %s are the same name: %v", a, b, got)
			}
		}
	}
}

func TestDirectoryKeysAreValidated(t *testing.T) {
	for settings, want := range map[string]string{
		"{file: a, query: b, connection_string: c}": "directory.query = \"b\": cannot be used together",
		"{query: b}":                          "directory.connection_string: is required",
		"{connection_string: c}":              "directory.query: is required",
		"{file: a, key: app}":                 "must be database, user or server_name",
		"{file: a, max_removed_percent: 101}": "must be from 0 to 100",
	} {
		if _, err := parse(t, oneBucket+"directory: "+settings+"\n"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", settings, err)
		}
	}
}
