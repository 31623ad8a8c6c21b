package backend

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestRedirectsAreKeptByDatabaseAndIntent(t *testing.T) {
	t.Parallel()
	var r Redirects
	reader, to := tds.Login7{Database: "a", TypeFlags: tds.LoginReadOnlyIntent}, tds.Routing{Server: "replica", Port: 1433}
	r.Set(&reader, &to)
	if got := r.Lookup(&reader); got == nil || *got != to {
		t.Errorf("got %v", got)
	}
	for _, other := range []tds.Login7{{Database: "a"}, {Database: "b", TypeFlags: tds.LoginReadOnlyIntent}} {
		if got := r.Lookup(&other); got != nil {
			t.Errorf("database %s, read-only %v: got %v", other.Database, other.ReadOnly(), got)
		}
	}
	for key, known := range r.known {
		r.known[key] = cachedRedirect{known.to, known.at.Add(-redirectValidFor)}
	}
	if got := r.Lookup(&reader); got != nil {
		t.Errorf("after it has expired: got %v", got)
	}
}
