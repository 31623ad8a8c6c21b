package blocking

import (
	"fmt"
	"strconv"
	"strings"
)

// Ticket identifies one client during one period of inactivity. It expires with the client's next request, so it
// cannot refer to a later transaction.
type Ticket struct {
	Client        uint64
	InactiveSince int64
}

// Ticket returns the ticket of an inactive client.
func (c Client) Ticket() Ticket { return Ticket{c.ID, c.InactiveSince} }

// String returns the argument of KILL BLOCKER.
func (t Ticket) String() string { return fmt.Sprintf("%d-%d", t.Client, t.InactiveSince) }

// ParseTicket is the inverse of Ticket.String.
func ParseTicket(text string) (_ Ticket, ok bool) {
	first, second, _ := strings.Cut(text, "-")
	client, clientErr := strconv.ParseUint(first, 10, 64)
	since, sinceErr := strconv.ParseInt(second, 10, 64)
	return Ticket{client, since}, clientErr == nil && sinceErr == nil && since > 0
}
