package txpool

import (
	"cmp"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/modules" //nolint:staticcheck // for the deprecated field
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/loginvalues"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/storedcode"
)

// Settings are what the clients of one bucket and configuration share in transaction pooling.
type Settings struct {
	Judge      statement.Judge
	Statements *prepared.Store
	// StoredCode has the definitions of procedures and triggers. If there are none, Judge decides how
	// to treat calls.
	StoredCode *storedcode.Library
	// Code is used if StoredCode is nil.
	//
	// Deprecated: set StoredCode.
	Code *modules.Library
	// QueueTimeout is how long a request waits for the definitions of code that its client has run.
	QueueTimeout time.Duration
	// IdentityHold is how long a backend waits for the client's next request after an INSERT, in case
	// that reads the identity value (pool.identity_hold, see hold). With 0 it does not wait, and
	// identity values are not saved.
	IdentityHold time.Duration
	// Linger is used if IdentityHold is 0.
	//
	// Deprecated: set IdentityHold.
	Linger time.Duration
	Pins   client.PinMetrics // nil: not counted
	// Transactions is how to treat a server that might not announce transactions.
	Transactions Announcing
	// Silenced are reasons that do not pin. Raised are kinds of requests that pin although their
	// state could be restored.
	Silenced, Raised statement.ReasonSet
	Idle             *reclaim.Clients // idle clients whose backends may be reclaimed; nil: none

	readBacks    readBacks
	levelAtReset atomic.Int32 // see reports.go

	narrowReadBack atomic.Bool // see query.Prober.ReadBack
	valueUsers     loginvalues.Users
}

func (s *Settings) identityHold() time.Duration { return cmp.Or(s.IdentityHold, s.Linger) }

func (s *Settings) library() *storedcode.Library {
	if s.StoredCode != nil {
		return s.StoredCode
	}
	return s.Code.Core()
}
