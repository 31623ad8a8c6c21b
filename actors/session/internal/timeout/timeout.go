// Package timeout decides which of a client's timeouts has expired, and which action to take.
package timeout

import (
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// Limits holds a client's timeouts. 0 means no timeout.
type Limits struct {
	IdleTransaction time.Duration // maximum wait for the next request while a transaction is open
	ClientIdle      time.Duration // maximum wait for the next request outside a transaction
	Query           time.Duration // maximum time that the server may work on a request
	Transaction     time.Duration // maximum duration of a transaction
	Session         time.Duration // maximum age of the connection; enforced outside a transaction
}

// LogsStatement reports whether any enabled timeout logs the client's last statement when it
// expires. l may be nil.
func LogsStatement(l *Limits) bool {
	return l != nil && (l.IdleTransaction > 0 || l.Transaction > 0 || l.Query > 0)
}

// Elapsed is how long a client has been in each state. Fields that do not apply are 0.
type Elapsed struct {
	Idle        time.Duration
	Running     time.Duration // time since the server received the whole request
	Transaction time.Duration // age of the transaction; 0 if nothing has run in it
	Age         time.Duration
	Stalled     time.Duration // time since the last data of an unfinished request
	Unread      time.Duration // time since the client last accepted a part of a pending response
}

// Client is the state of a client that has logged in.
type Client struct {
	Elapsed
	Busy      bool // an exchange is in progress
	Cancelled bool // a timeout has cancelled its request
	Enforced  bool // the session has expired, or was interrupted during a request
}

// Action is the action to take when a timeout expires.
type Action uint8

// The values of Action.
const (
	None      Action = iota
	Drain            // disconnect outside a transaction
	RollBack         // roll back an idle client's transaction, and release its backend
	Interrupt        // disconnect now
	Cancel           // cancel the running request, and disconnect after its response
)

// Decision is an Action and its reason.
type Decision struct {
	Action Action
	Cause  refusal.Cause
	Detail string // text for the client's error
}

// Decide returns the action to take for a client. grace is how long a cancel may take.
func Decide(l *Limits, c Client, grace time.Duration) Decision {
	cause, by := l.exceeded(c.Elapsed)
	action := c.action(cause, by, grace)
	if stall := l.exceededByStall(c.Elapsed); stall != 0 && action != RollBack {
		return Decision{Interrupt, stall, "the client stopped sending in the middle of a request"}
	}
	// Only the idle timeouts apply to a client that stops reading. The query timeout already covers
	// that time.
	idle := Limits{IdleTransaction: l.IdleTransaction, ClientIdle: l.ClientIdle}
	if stall := idle.exceededByStall(Elapsed{Stalled: c.Unread, Transaction: c.Transaction}); stall != 0 {
		return Decision{Interrupt, stall, "the client stopped reading its result"}
	}
	return Decision{Action: action, Cause: cause}
}

// action returns the action for an expired timeout. The second argument is the time since it expired.
func (c *Client) action(cause refusal.Cause, by, grace time.Duration) Action {
	switch {
	case cause == 0, cause == refusal.SessionExpired && c.Enforced:
	case cause == refusal.SessionExpired:
		return Drain
	case !c.Busy && c.Transaction > 0:
		return RollBack
	case !c.Busy, by > grace && !c.Cancelled, by > 3*grace && !c.Enforced:
		return Interrupt
	case !c.Cancelled:
		return Cancel
	}
	return None
}

// exceeded returns the timeout that has expired, and by how much; 0 if none has. Timeouts that
// abort a transaction come first, because only one timeout acts on a client.
func (l *Limits) exceeded(e Elapsed) (cause refusal.Cause, by time.Duration) {
	over := func(took, limit time.Duration) bool {
		by = took - limit
		return limit > 0 && by > 0
	}
	switch {
	case over(e.Transaction, l.Transaction):
		return refusal.TransactionTimeout, by
	case e.Transaction > 0 && over(e.Idle, l.IdleTransaction):
		return refusal.IdleTransactionTimeout, by
	case over(e.Running, l.Query):
		return refusal.QueryTimeout, by
	case e.Transaction == 0 && over(e.Idle, l.ClientIdle):
		return refusal.ClientIdleTimeout, by
	case over(e.Age, l.Session):
		return refusal.SessionExpired, by
	}
	return 0, 0
}

// exceededByStall returns the timeout that a stalled client has exceeded, 0 if none. Such a client is
// idle in the middle of a request, so both idle and request timeouts apply.
func (l *Limits) exceededByStall(e Elapsed) refusal.Cause {
	cause, limit := refusal.Cause(0), time.Duration(0)
	consider := func(c refusal.Cause, d time.Duration) {
		if d > 0 && (limit == 0 || d < limit) {
			cause, limit = c, d
		}
	}
	consider(refusal.QueryTimeout, l.Query)
	consider(refusal.IdleTransactionTimeout, l.IdleTransaction) // a running statement counts as a transaction
	if e.Transaction == 0 {
		consider(refusal.ClientIdleTimeout, l.ClientIdle)
	}
	if e.Stalled <= limit {
		return 0
	}
	return cause
}
