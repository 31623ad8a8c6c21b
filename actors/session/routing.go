package session

import (
	"sync/atomic"
	"time"
	"unique"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/login"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
)

// Routing is the part of a Server that a reload replaces.
type Routing struct {
	// Route returns the id of the bucket that serves a login, "" if none does.
	Route   func(*tds.Login7) string
	Mapping Mapping
	// Authenticators identify clients that have no SQL login. A login that none handles is relayed.
	Authenticators []credential.Authenticator
	// FedAuth reports whether PRELOGIN offers Entra ID; nil: it does not. It may wait briefly.
	FedAuth func() bool
	// ForcedEncryption is nil unless the clients' encryption follows that of the servers.
	ForcedEncryption ForcedEncryption
	// PreferTLS12 avoids TLS 1.3, for which the channel binding of Windows clients is not known.
	PreferTLS12 bool
	// Placed reports whether a login's database is known to exist only in the bucket that Route
	// returns. That is known if the tenant directory chose the bucket, or if the login's bucket has
	// changed since the node started. Any other database may exist on several servers under the same
	// name. A nil function means false for all logins.
	Placed func(*tds.Login7) bool
	// Timeouts returns a client's timeouts, which several clients may share. nil means no timeouts.
	Timeouts        func(Client) *Timeouts
	ShortestTimeout time.Duration // the shortest timeout that Timeouts can return
	// Terms returns a client's limits; nil: all clients are unlimited.
	Terms        func(Client) Terms
	Generation   uint64        // changes with each reload, but not with the directory; 0: not counted
	Console      Console       // nil: the node has no console
	ClientSample int           // one in N clients is logged when it ends; 0: none
	ClientSlow   time.Duration // a client that waited this long for a backend is always logged; 0: off
	// Pooling returns the pooling mode of a login in a bucket; nil: the bucket's own mode applies.
	Pooling func(*tds.Login7, *Bucket) (*TransactionSettings, *Observing)
	// Unconverted returns the settings of a transaction-pooled client that arrives from another process in an
	// upgrade, if Pooling would give its login session pooling; nil: such a client is declined.
	Unconverted func(*tds.Login7, *Bucket) *TransactionSettings
	Buckets     map[string]*Bucket
	// Accepted is called with each client that has logged in or arrived from another process. It may be nil, and must
	// not block.
	Accepted func(Client)
	// Directory is the tenant directory, which changes Route's results without a reload; nil: there is
	// none.
	Directory Directory
}

// Bucket holds the settings and handles of a bucket that sessions use.
type Bucket struct {
	ID                 string
	Governor           bucket.Ref
	Username, Password string             // for mapped logins without credentials of their own
	Holder             *credential.Holder // if set, it replaces Username and Password
	Metrics            *BucketMetrics
	// Traffic adds up the cost of requests; nil: not counted.
	Traffic *workload.Traffic
	// Disabled is true while an operator has disabled new logins. nil means always enabled.
	Disabled *atomic.Bool
	// Transaction configures transaction pooling; nil means session pooling.
	Transaction *TransactionSettings
	// Pins counts clients that have a dedicated connection; nil: not counted.
	Pins PinMetrics
	// Observing counts what transaction pooling would pin; nil: not counted.
	Observing *Observing
	// CodeChanges is notified of DDL from session-pooled clients; it may be nil.
	CodeChanges *CodeChanges
	// Onlookers limits the reuse of backends in session pooling; it may be nil.
	Onlookers *Onlookers
	// Server is the address of the bucket's server; "": it is not known.
	Server string
	// Places tells whether a connection leads to a former server; nil: none does.
	Places *backend.Places
	// FormerID is the id that the bucket had before it was renamed; "": none.
	FormerID string
	// PauseWait bounds how long a request waits for the end of a Pause, and LoginPauseWait how long a
	// login does.
	PauseWait, LoginPauseWait time.Duration

	formerServer serverPeriod
}

// forClients converts the bucket to a client.Bucket.
func (b *Bucket) forClients() *client.Bucket {
	return &client.Bucket{ID: b.ID, Server: unique.Make(b.Server), Governor: b.Governor, Metrics: b.Metrics, Traffic: b.Traffic, Pins: b.Pins, CodeChanges: b.CodeChanges, Onlookers: b.Onlookers}
}

func (b *Bucket) target() login.Target {
	return login.Target{Bucket: b.ID, Username: b.Username, Password: b.Password, Holder: b.Holder}
}
