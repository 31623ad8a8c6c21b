package txpool

import (
	"cmp"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/reclaim"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
)

// Settings holds the transaction pooling settings that clients of one bucket and configuration share.
type Settings struct {
	Judge      statement.Judge
	Statements *prepared.Store
	// StoredCode has the definitions of procedures and triggers. If there are none, Judge decides how
	// to treat calls.
	StoredCode *storedcode.Library
	// Inspector asks the server about idle transactions while it is enabled. It may be nil.
	Inspector *inspect.Inspector
	// QueueTimeout is how long a request waits after a failed setup, and for the definitions of stored code that must be
	// analyzed before it runs.
	QueueTimeout time.Duration
	// ExtensionLimit is the longest wait of a request that may wait beyond queue_timeout (see wait.go);
	// 0 means five minutes. It does not apply to clients with ignores_errors.
	ExtensionLimit time.Duration
	// IdentityHold is how long a client keeps its backend after an INSERT, in case its next request
	// reads the identity value (pool.identity_hold). With 0 the backend is not kept, and identity
	// values are not saved.
	IdentityHold time.Duration
	Pins         client.PinMetrics // pin metrics; nil: pins are not counted
	// Transactions selects how to treat a server that might not announce transactions.
	Transactions Announcing
	// Silenced and Raised override the default pin rules. A reason in Silenced does not pin. A reason
	// in Raised pins even if the node could restore the state on another backend.
	Silenced, Raised statement.ReasonSet
	Idle             *reclaim.Clients // idle clients whose backends may be reclaimed; nil: none
	// Habits and Server hold what is learned from the clients. Give all Settings of a bucket the same ones. If
	// one is nil, these Settings get their own.
	Habits *Habits
	Server *ServerFacts
	// Aliases has the numbers that the bucket's clients see as @@SPID. If it is nil, a fetch of @@SPID pins.
	Aliases *spidalias.Bucket

	once   sync.Once
	policy *clientstate.Policy
}

type (
	// Habits is what a node has learned about the applications of a bucket.
	Habits = clientstate.Habits
	// ServerFacts is what clients' requests have shown about a bucket's server.
	ServerFacts = clientstate.ServerFacts
)

// Announcing selects how to treat a server that might not announce the transactions which T-SQL
// begins (ENVCHANGE 8 to 10). Babelfish does not, and no server does to clients of TDS 7.1.
type Announcing uint8

const (
	// AskWhereDoubtful trusts a server that looks like SQL Server, until it fails to announce a
	// transaction. On any other server, the node queries @@TRANCOUNT after each request that may
	// have begun or ended a transaction.
	AskWhereDoubtful Announcing = iota
	AskAlways                   // assumes that no server announces transactions
	AskNever                    // an unannounced transaction pins the client permanently
)

// policyFor returns the session state policy that conn shares with the bucket's other clients.
func (s *Settings) policyFor(conn *client.Conn) *clientstate.Policy {
	s.once.Do(func() {
		log := conn.Host().Log.With("bucket", conn.Bucket().ID)
		s.policy = &clientstate.Policy{
			Silenced: s.Silenced, Raised: s.Raised, IdentityHold: s.IdentityHold,
			AlwaysAsks: s.Transactions == AskAlways, NeverAsks: s.Transactions == AskNever, PinsUnseen: s.Judge.Unseen == statement.PinUnseen,
			Inspector: s.Inspector, TableMemory: conn.Host().TableMemory, Habits: cmp.Or(s.Habits, new(Habits)), Server: cmp.Or(s.Server, new(ServerFacts)),
			Warn: func(text string, k *backend.Key) {
				log.Warn(text, "user", k.User, "database", k.Database, "app", k.AppName)
			},
		}
	})
	return s.policy
}
