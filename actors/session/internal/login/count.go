package login

import (
	"math"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
)

// Count is like Admit, for a client that another process of the node has already admitted. The client counts
// against the limits t, which may be nil, but is never refused.
func (a *Admission) Count(address string, t *client.Terms) Ticket {
	if t == nil {
		return nil
	}
	unlimited := client.Terms{User: t.User}
	if t.UserClients > 0 {
		unlimited.UserClients = math.MaxInt
	}
	if t.AddressClients > 0 {
		unlimited.AddressClients = math.MaxInt
	}
	ticket, _, _ := a.Admit(Applicant{Address: address}, &unlimited, time.Time{})
	return ticket
}
