package kerberos

import (
	"testing"

	"sluice.internal/sluice.git/internal/passed"
)

func TestPassedTicketCanBeDelegated(t *testing.T) {
	inRealm(t, func(t *testing.T, r *rig) {
		l := r.logIn("alice")
		id := &passed.Identity{Name: l.Identity.Name, Ticket: l.Credential.(initiator).Export()}
		c, err := r.auth.Import(id)
		if err != nil || !c.Expires().Equal(l.Credential.Expires()) {
			t.Fatal(c, err)
		}
		r.wantUser(c, "sql1", "alice")
		id.Ticket.Account = "other@SLUICE.TEST"
		if _, err := r.auth.Import(id); err == nil {
			t.Error("a ticket for another account was accepted")
		}
	})
}
