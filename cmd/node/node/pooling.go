package node

import (
	"strings"
	"sync"
	"sync/atomic"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cluster/blockers"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/tds"
)

// pool holds the state that all sessions of a bucket share, whatever their route.
type pool struct {
	id         atomic.Pointer[string] // of the bucket; see Node.renameBuckets
	paused     atomic.Bool            // the governor has been told to pause
	places     backend.Places
	expiries   backend.Expiries
	metrics    *telemetry.BucketMetrics
	statements *prepared.Store // shared by all sessions, because they share their backends
	code       storedcode.Library
	inspector  *inspect.Inspector
	blockers   blockers.Watch
	lockQueue  *lockqueue.Queue
	checks     codeChecks
	failures   catalogFailures
	changes    session.CodeChanges
	onlookers  session.Onlookers
	learned    *learned
	texts      *statement.Texts // shared by all buckets of the node
	observed   readiness.Recorder
	measured   readiness.Meter
	day        history.Day
	isMeasured atomic.Bool // the bucket's use is measured for the report; see report.Observation.Measures
	// loginChanged means that a reload has changed the bucket's login, and no reload has seen the server accept it yet.
	loginChanged atomic.Bool
	// clientDatabase is the database of the first client; see noteClientDatabase.
	clientDatabase atomic.Pointer[string]
}

func (n *Node) newPool(bucketID string, m *telemetry.BucketMetrics, l *learned) *pool {
	p := &pool{metrics: m, statements: prepared.NewStore(prepared.Limits{}), texts: n.texts, learned: l}
	p.id.Store(&bucketID)
	n.connectLibrary(bucketID, p)
	p.inspector = p.newInspector(n.log.With("bucket", bucketID))
	return p
}

// bucketID returns the current id of the pool's bucket.
func (p *pool) bucketID() string { return *p.id.Load() }

// settingsFor returns the settings that a session needs in a pooling mode. The first result is set
// only in transaction pooling, and the second only in observe mode. As a side effect, it registers the
// mode's metrics, and may turn on DDL detection; see library.
func (p *pool) settingsFor(c *configs.Config, mode configs.PoolingMode, pins configs.Pins) (*session.TransactionSettings, *session.Observing) {
	silenced, raised := reasons(pins.Silence), reasons(pins.Raise)
	j := newJudge(c, silenced, raised)
	switch mode {
	case configs.PoolingTransaction:
		p.metrics.RegisterPrepared(p.statements)
		p.metrics.RegisterInspector(p.inspector, &p.blockers)
		j = newJudge(c, silenced, 0) // each client adds the pins.raise of its own route
		j.Texts = p.texts
		var code *storedcode.Library
		if c.Pool.Procedures == configs.ProceduresRead {
			code = p.library()
		}
		return &session.TransactionSettings{
			Judge: j, StoredCode: code, Statements: p.statements, IdentityHold: c.Pool.IdentityHold, Pins: p.metrics.Pins, Transactions: transactionReporting(c),
			Silenced: silenced, Raised: raised, Inspector: p.inspector,
			Idle: &p.learned.idle, Habits: &p.learned.habits, Server: &p.learned.server, Aliases: p.learned.aliases,
		}, nil
	case configs.PoolingObserve:
		var code *storedcode.Library
		if c.Pool.Procedures == configs.ProceduresRead && j.Unseen != statement.PinUnseen {
			code = p.library()
		}
		return nil, &session.Observing{
			Judge: j, Silenced: silenced, Recorder: &p.observed, IdentityHold: c.Pool.IdentityHold, StoredCode: code, MayRead: p.hasFreeCapacity,
			Raised: raised, Transactions: transactionReporting(c), Habits: &p.learned.habits,
			Requests: func(app string) session.Counter { return p.metrics.ObservedRequests(app) },
			Pins:     func(app string, r statement.Reason) session.Counter { return p.metrics.ObservedPins(app, r.String()) },
			Calls:    func(app string) session.Counter { return p.metrics.ObservedPins(app, "stored_code") },
			Unpooled: p.metrics.ObservedPins,
		}
	}
	return nil, nil
}

// hasFreeCapacity reports whether the bucket is below its limit with nobody waiting.
func (p *pool) hasFreeCapacity() bool {
	g := &p.metrics.Governor.Gauges
	return g.Waiting.Load() == 0 && g.InUse() < g.Limit.Load()
}

// selectPooling sets the functions of r that select a login's pooling settings. For clients that are already
// connected, see conversion.go.
func (n *Node) selectPooling(r *session.Routing, c *configs.Config) {
	type way struct {
		transaction *session.TransactionSettings
		observing   *session.Observing
		unconverted func() *session.TransactionSettings // built only on first use, because settingsFor has side effects
	}
	type place struct {
		bucket string
		route  int
	}
	ways, router := map[place]way{}, n.routing.Table().Router
	for id, rb := range n.buckets {
		b, ok := c.Bucket(id)
		if !ok {
			continue
		}
		rb.pool.checks.configure(c)
		rb.pool.configureInspector(c, b, n.keytabs.LoginName(b))
		rb.pool.isMeasured.Store(new(reportSettings(c, b)).Measures())
		rb.pool.code.SetStateless(c.Pool.StatelessProcedures.Names())
		rb.pool.code.Retry()
		rb.pool.onlookers.Trusting.Store(c.Pool.Procedures == configs.ProceduresTrust)
		for i := -1; i < len(c.Routes); i++ {
			if i >= 0 && (c.Routes[i].Pooling == "" && c.Routes[i].Pins == nil || !c.Routes[i].AppliesTo(id)) {
				continue
			}
			mode, pins := c.RoutePooling(i, b)
			wayOf := func(mode configs.PoolingMode) (w way) {
				w.transaction, w.observing = rb.pool.settingsFor(c, mode, pins)
				if s := w.transaction; s != nil {
					s.Judge.Blind, s.QueueTimeout = n.blindAnalyzer, b.QueueTimeout
				}
				return w
			}
			w := wayOf(mode)
			w.unconverted = sync.OnceValue(func() *session.TransactionSettings { return wayOf(configs.PoolingTransaction).transaction })
			ways[place{id, i}] = w
		}
	}
	find := func(l *tds.Login7, b *session.Bucket) way {
		w, ok := ways[place{b.ID, router.MatchRoute(routing.Login(l))}]
		if !ok { // no route with settings of its own matched
			w = ways[place{b.ID, -1}]
		}
		return w
	}
	r.Pooling = func(l *tds.Login7, b *session.Bucket) (*session.TransactionSettings, *session.Observing) {
		w := find(l, b)
		return w.transaction, w.observing
	}
	r.Unconverted = func(l *tds.Login7, b *session.Bucket) *session.TransactionSettings { return find(l, b).unconverted() }
}

func newJudge(c *configs.Config, silenced, raised statement.ReasonSet) statement.Judge {
	pin := c.Pool.Procedures == configs.ProceduresPin && !silenced.Has(statement.UnseenCode) || raised.Has(statement.UnseenCode)
	j := statement.Judge{PinsFetchedSPID: raised.Has(statement.SPID)}
	if pin {
		j.Unseen = statement.PinUnseen
	}
	return j
}

// reasons returns the set of pin reasons with these names, which the configuration has checked.
func reasons(names []string) (s statement.ReasonSet) {
	for _, name := range names {
		if r, ok := statement.ParseReason(strings.ToLower(name)); ok {
			s |= statement.SetOf(r)
		}
	}
	return s
}

func transactionReporting(c *configs.Config) session.Announcing {
	switch c.Pool.AskTransactions {
	case configs.AskAlways:
		return session.AskAlways
	case configs.AskNever:
		return session.AskNever
	}
	return session.AskWhereDoubtful
}
