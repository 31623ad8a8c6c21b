package sessionpool

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/tablecheck"
	"sluice.internal/sluice.git/actors/session/txpool"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/observation/readiness"
)

// Observing records, in session pooling, what transaction pooling would do. Its functions may be
// called by any goroutine.
type Observing struct {
	Judge    statement.Judge
	Requests func(app string) client.Counter
	Pins     func(app string, r statement.Reason) client.Counter
	Unpooled func(app, reason string) client.Counter // counts clients that would not be pooled at all
	Calls    func(app string) client.Counter         // counts clients that have called stored procedures
	Silenced statement.ReasonSet                     // the reasons that are not counted
	// Raised lists the additional reasons that would pin. Transactions selects how to treat a server that
	// might not announce transactions. Both are as in txpool.Settings.
	Raised       statement.ReasonSet
	Transactions txpool.Announcing

	Recorder *readiness.Recorder // nil: only the counters are kept
	// IdentityHold is how long a client would keep its connection after an INSERT.
	IdentityHold time.Duration
	// StoredCode is read only with the bucket's own login. It may be nil.
	StoredCode *storedcode.Library
	// MayRead reports whether the bucket can spare a connection for reading stored code.
	MayRead func() bool
	// Habits is shared with the bucket's transaction pooling. It may be nil.
	Habits *txpool.Habits

	once     sync.Once
	settings *txpool.Settings
	standIns client.StandIns

	tableChecks tablecheck.Bucket
}

// shadowSettings returns the settings with which transaction pooling would serve the observed clients.
// The settings have a separate store of prepared statements, so that observed clients do not use up that of
// pooled clients. They also have separate ServerFacts, because their server is only simulated.
func (o *Observing) shadowSettings() *txpool.Settings {
	o.once.Do(func() {
		o.settings = &txpool.Settings{
			Judge: o.Judge, Silenced: o.Silenced, Raised: o.Raised, Transactions: o.Transactions, Habits: o.Habits,
			IdentityHold: o.IdentityHold,
			StoredCode:   o.StoredCode,
			Statements:   prepared.NewStore(prepared.Limits{}),
			Inspector:    new(inspect.Inspector), // never enabled: the analysis only shows where an inspection would be possible
		}
		if o.settings.StoredCode == nil && o.Judge.Code != nil {
			o.settings.StoredCode = new(storedcode.Library) // has no login, so calls are only counted
		}
	})
	return o.settings
}
