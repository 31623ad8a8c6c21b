package bucket

import (
	"testing"

	"sluice.internal/sluice.git/actors/backend"
)

// Vacate also waits for connections that were already closing.
func TestVacateWaitsForWhatIsClosingAlready(t *testing.T) {
	v, c := newVacancies(), &backend.Conn{Key: backend.Key{Database: "app1"}}
	v.markClosing(c)
	for database, want := range map[string]bool{"app1": true, "app2": false, "": true} {
		if got := v.mayBeConnected(&connections{}, Vacate{Database: database}.scope(), false); got != want {
			t.Errorf("in the way of %q: %v", database, got)
		}
	}
	delete(v.closing, c)
	if v.mayBeConnected(&connections{}, Vacate{Database: "app1"}.scope(), false) {
		t.Error("a closed connection is in the way")
	}
}

// Vacate waits for a login that no request waits for, but not for a client's login.
func TestVacateWaitsForLoginsForNobody(t *testing.T) {
	v, d := newVacancies(), &dial{req: &Request{}, to: destination{database: "App1"}}
	cs := &connections{dials: []*dial{d}}
	if v.mayBeConnected(cs, Vacate{Database: "app1"}.scope(), false) {
		t.Error("the login of a client is in the way")
	}
	d.detached = true
	if !v.mayBeConnected(cs, Vacate{Database: "app1"}.scope(), false) || v.mayBeConnected(cs, Vacate{Database: "app2"}.scope(), false) {
		t.Error("a login for nobody is in the way of its database alone")
	}
}
