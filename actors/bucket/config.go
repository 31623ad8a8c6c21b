package bucket

import (
	"context"
	"log/slog"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/tds"
)

// Config configures a governor.
type Config struct {
	ID       string
	Node     string
	Settings Settings
	Queue    QueueSettings
	Target   *backend.Target
	// Warm is the login that opens connections for MinIdle. If it is nil, only
	// clients open connections.
	Warm *Warm
	// Check is the login of server checks. If it is nil, the bucket makes none.
	Check   *CheckLogin
	Metrics *Metrics
	Log     *slog.Logger
	// Panics lets the bucket survive a panic during a login or a connection's reset, and reports it. It
	// may be nil.
	Panics *panics.Reporter

	// Governed means that the bucket starts with no slots and gets them from Entitle
	// messages. Otherwise it has Settings.Limit slots until the first Entitle.
	Governed bool
	// Report receives the bucket's usage. It may be nil. It runs in the
	// governor's turn and must not block. It is called:
	//
	//   - after an Entitle;
	//   - when Open changes while it is or was above Slots, while requests wait,
	//     or after Shut;
	//   - when requests start or stop waiting;
	//   - otherwise at most once per second, if anything has changed.
	//
	// A grant that finds a free slot causes no immediate report.
	Report func(Usage)
	// OnWaiting is called in the first turn, and then when waiting begins or ends. That is a client's wait for a
	// connection, or the fleet's for a slot that is still in use. It runs in the governor's turn and must not
	// block. It may be nil.
	OnWaiting func(waiting bool)
	// AwaitsInspection reports whether an idle client keeps its connection until a query in the background slot has
	// run. It runs in the governor's turn and must not block. It may be nil.
	AwaitsInspection func() bool
	// PeerStall is servercheck.Pool.PeerStall. It runs in the governor's turn and must not block. It may be nil.
	PeerStall func() time.Duration
	// FileCeiling returns how many connections the process's file descriptors allow, given how many the
	// bucket has open; 0 means unlimited. The governor calls it for each message. It may be nil.
	FileCeiling func(open int) int
	// Revoked is called when the server refuses a password that it used to accept. It
	// runs in the governor's turn and must not block. It may be nil.
	Revoked func(Revoked)
	// Admit reports whether the node still owns its slots. The dialing goroutine calls it immediately
	// before each dial, and it must not block. If it returns false, the request fails with
	// refusal.SlotLost; a pooled request first tries again until its deadline. A nil Admit allows all
	// dials.
	Admit func() bool
	// Why returns a brief reason why this node cannot get more slots, or "". The text
	// goes to clients whose wait timed out. The function may be nil. It runs in the
	// governor's turn and must not block.
	Why func() string

	// Connection operations, which tests replace.
	dial  func(context.Context, *backend.Target, *tds.Login7, backend.Key) (*backend.Conn, error)
	clean func(context.Context, *backend.Conn) error
	close func(*backend.Conn)
	// dialSupportsSpares means that the dial function can log in on a backend.Spare.
	dialSupportsSpares bool
}

func (c *Config) setDefaults() {
	if c.dial == nil {
		c.dial = backend.Dial
		c.dialSupportsSpares = true
	}
	if c.clean == nil {
		c.clean = func(ctx context.Context, conn *backend.Conn) error { return conn.Clean(ctx) }
	}
	if c.close == nil {
		c.close = (*backend.Conn).Close
	}
}
