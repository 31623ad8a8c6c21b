package login

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
)

func TestOnlyAcceptedLoginsUseUpAUsersRate(t *testing.T) {
	var a Admission
	terms, now := &client.Terms{UserLogins: 10}, time.Unix(1, 0)
	admitted := func(address string, tries int, settle func(*Charge)) (n int) {
		for range tries {
			if _, charge, err := a.Admit(Applicant{Address: address}, terms, now); err == nil {
				settle(charge)
				n++
			}
		}
		return n
	}
	refuse := func(c *Charge) { a.Settle(c, false, now) }
	accept := func(c *Charge) { a.Settle(c, true, now) }

	if n := admitted("stale", 100, refuse); n != 10 {
		t.Errorf("%d wrong passwords were admitted at once, want 10", n)
	}
	if n := admitted("healthy", 100, accept); n != 10 {
		t.Errorf("%d logins from another host were admitted, want 10", n)
	}

	now = now.Add(time.Second)
	admitted("stale", 100, func(*Charge) {}) // these logins stay pending, as if waiting for the server
	if n := admitted("healthy", 4, accept); n != 4 {
		t.Errorf("%d of 4 logins were admitted while the other host's were pending", n)
	}

	now = now.Add(time.Second)
	if n := admitted("stale", 100, accept); n != 10 {
		t.Errorf("%d logins were admitted with the corrected password, want 10", n)
	}
}
