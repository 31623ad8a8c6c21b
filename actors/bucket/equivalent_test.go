package bucket

import (
	"testing"

	"sluice.internal/sluice.git/backend"
)

// Some features change the encoding of results, so only those that the server has ignored may differ.
func TestEquivalentConnectionHasTheSameFeaturesInEffect(t *testing.T) {
	key := backend.Key{User: "u", Features: "utf8 json"}
	for _, c := range []struct {
		connection, request string // Answer.Negotiated
		want                bool
	}{{"utf8", "utf8", true}, {"utf8 json", "utf8", false}, {"utf8", "", false}, {"", "", false}} {
		r := Request{Key: backend.Key{User: "u", Features: "utf8"}, Negotiated: c.request}
		if got := equivalent(&key, negotiation{features: c.connection}, &r); got != c.want {
			t.Errorf("a connection with %q serves a request with %q: %t", c.connection, c.request, got)
		}
	}
}

// FreeTDS names us_english at login, and other drivers leave the choice to the server.
func TestEquivalentConnectionHasTheSameLanguageInEffect(t *testing.T) {
	key := backend.Key{User: "u", Language: "us_english"}
	for _, c := range []struct {
		connection, request string // Answer.Language
		want                bool
	}{{"us_english", "us_english", true}, {"us_english", "Deutsch", false}, {"us_english", "", false}, {"", "", false}} {
		r := Request{Key: backend.Key{User: "u"}, Negotiated: "none", Language: c.request}
		negotiated := negotiation{"none", c.connection}
		grouped := groupKey(key, negotiated) == groupKey(r.Key, r.negotiation())
		if got := equivalent(&key, negotiated, &r); got != c.want || grouped != c.want {
			t.Errorf("a connection with %q serves a request with %q: %t; same group: %t", c.connection, c.request, got, grouped)
		}
	}
}
