package logins

import (
	"testing"
	"unicode"

	"sluice.internal/sluice.git/backend"
)

func TestFoldedHashIgnoresCase(t *testing.T) {
	for r := range rune(0x20000) {
		if other := unicode.SimpleFold(r); foldedHash(string(r)) != foldedHash(string(other)) {
			t.Errorf("%U and %U differ", r, other)
		}
	}
}

func TestSeveralDatabasesAreForgotten(t *testing.T) {
	c := NewCache()
	asked, byDefault, later := backend.Key{Database: "Shop"}, backend.Key{User: "ann"}, backend.Key{Database: "later"}
	c.StoreAnswer(asked, &backend.Answer{})
	c.StoreAnswer(byDefault, &backend.Answer{Database: "Büro"})
	c.StoreAnswer(backend.Key{User: "unanswered"}, nil)
	forget := func(database string, left int) {
		t.Helper()
		c.ForgetDatabase(database)
		if len(c.responses) != left {
			t.Errorf("%d responses are left after %q, want %d", len(c.responses), database, left)
		}
	}
	forget("later", 2)
	forget("shop", 1)
	c.StoreAnswer(later, &backend.Answer{})
	forget("later", 1)
	forget("BÜRO", 0)
	c.StoreAnswer(later, &backend.Answer{Database: "later"})
	forget("other", 1)
	forget("", 0)
}
