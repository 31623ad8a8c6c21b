// Package node assembles a running Sluice node. It owns all components, and orders their startup
// and shutdown.
package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/auth/throttle"
	"sluice.internal/sluice.git/cluster/agreement"
	"sluice.internal/sluice.git/cluster/availability"
	"sluice.internal/sluice.git/cluster/blockers"
	"sluice.internal/sluice.git/cluster/clientcensus"
	"sluice.internal/sluice.git/cluster/codeevents"
	"sluice.internal/sluice.git/cluster/conversionreview"
	"sluice.internal/sluice.git/cluster/directorycopy"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/habitsync"
	"sluice.internal/sluice.git/cluster/historysync"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/cluster/pause"
	"sluice.internal/sluice.git/cluster/revocations"
	"sluice.internal/sluice.git/cluster/spidblocks"
	"sluice.internal/sluice.git/cluster/vacate"
	"sluice.internal/sluice.git/cmd/node/node/entraoffer"
	"sluice.internal/sluice.git/cmd/node/node/forcedtls"
	"sluice.internal/sluice.git/cmd/node/node/memlimit"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/netio/dnscache"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/platform/crashes"
	"sluice.internal/sluice.git/internal/platform/sockets"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/routing"
)

// Node is one running node.
type Node struct {
	// Upgrades replaces this process by a new version, and controls the processes of earlier upgrades.
	Upgrades *upgrade.Coordinator

	log       *telemetry.Logger
	sessions  *session.Server
	poller    *idle.Poller
	metrics   *telemetry.Metrics
	fleet     *fleet.Fleet
	status    *status.Node
	pauses    pause.Pauses
	agreement agreement.Monitor
	isolation *availability.Isolation
	release   *availability.Release
	blockers  *blockers.Monitor
	texts     *statement.Texts
	code      storedcode.Cache // stored code cache, shared by all buckets
	changes   *codeevents.Relay
	vacating  *vacate.Relay
	aliases   spidblocks.Leaser
	habits    *habitsync.Sync // which applications take their own names in advance
	workers   sync.WaitGroup  // goroutines of the governors, the slot keeper and their tasks

	conversions    *conversionreview.Reviewer
	history        historysync.Sync
	revocations    revocations.Relay
	changedServers *availability.ChangedServers

	routing            *routing.Live // the routing state, whose lock also serializes reloads
	read               func() (*configs.Config, error)
	mu                 sync.Mutex // guards the fields that a reload changes
	cfg                *configs.Config
	buckets            map[string]*runningBucket
	sortedBuckets      []*runningBucket                 // the cache of bucketList; nil after a change
	gauges             atomic.Pointer[[]*bucket.Gauges] // gauges of all buckets, published with the routing
	keytabs            *keytabs.Set                     // written only with both the routing lock and mu held
	forcedTLS          *forcedtls.Survey
	entraOffer         entraoffer.Survey
	ledgerRecoveryTime time.Duration // how long the ledger of a new fleet may take to recover

	port          *clientPort
	files         fileBudget
	memory        *memlimit.Monitor // may be nil
	maxClients    atomic.Int64      // proxy.max_client_connections
	tls           *clientTLS        // allocated separately, so that relayed connections do not keep the Node in memory
	background    sync.WaitGroup    // the node's background goroutines
	http          httpServers
	sockets       *sockets.Sockets
	network       Network             // nil means the system's network
	lookupHost    lookupFunc          // nil means the system's resolver
	dnsCache      *dnscache.Cache     // shared by all buckets
	addrs         map[string]net.Addr // listening addresses by port name; see Addr
	life          lifecycle.Process
	crashes       *crashes.Record
	runCtx        context.Context // ends when Close begins
	cancelRun     context.CancelFunc
	stop          chan struct{} // signaled when an operator requests a drain
	blindAnalyzer bool
	takesOver     bool // this is the new process of an upgrade
	// closedAtServers is set by Close if the servers confirmed the end of all connections.
	closedAtServers bool
}

// Options are a node's inputs other than its configuration.
type Options struct {
	Log     *telemetry.Logger
	Version string // version of the binary
	// Memory tunes the garbage collector. It is nil for a node that shares its process, as in the demo.
	Memory *memlimit.Monitor
	// Read rereads the configuration. It is nil if there are no files to reload.
	Read func() (*configs.Config, error)
	// Sockets are the inherited listening sockets, or nil.
	Sockets *sockets.Sockets
	// Next starts the new version of a node; see upgrade.Options. If it is nil, the node cannot be upgraded.
	Next func(context.Context, *Node, *upgrade.Attempt) error
	// OldVersion describes the process that TakeOver replaces. If it is nil, the new process tests no server.
	OldVersion func(context.Context) OldVersion
	// Crashes is the record of crashes in CrashDir. The node calls Crashes.Enter, and the owner of the process must
	// call Crashes.Leave. If it is nil, no crash of this process is reported.
	Crashes *crashes.Record
	// NoStateDir is why the default state directory could not be created. The node then treats it like one that cannot
	// be written.
	NoStateDir error
	// BlindAnalyzer makes the analyzer treat every request as an empty batch (statement.Judge.Blind). It is for tests.
	BlindAnalyzer bool
	// Network is nil, except in tests in virtual time.
	Network Network
	// LookupHost replaces the resolver for the names of servers. It is for tests.
	LookupHost lookupFunc

	origin upgrade.Origin // set by TakeOver
}

// New makes a node, which opens its ports with Start.
func New(cfg *configs.Config, o Options) (*Node, error) {
	for _, w := range cfg.Warnings {
		o.Log.Warn(w)
	}
	poller, err := newPoller(o)
	if err != nil {
		return nil, err
	}
	n := &Node{
		log: o.Log, read: o.Read, cfg: cfg, poller: poller, metrics: telemetry.NewMetrics(), buckets: map[string]*runningBucket{},
		addrs: map[string]net.Addr{}, stop: make(chan struct{}, 1), sockets: o.Sockets, tls: new(clientTLS),
		texts: statement.NewTexts(), blindAnalyzer: o.BlindAnalyzer, network: o.Network, lookupHost: o.LookupHost,
		ledgerRecoveryTime: firstStartTime(cfg), dnsCache: new(dnscache.Cache), takesOver: o.origin.Predecessor != nil, forcedTLS: forcedtls.New(o.Log.Logger),
	}
	n.metrics.RegisterPanics(o.Log.Logger)
	n.files.limit = fileLimit()
	n.memory = o.Memory
	n.crashes = cmp.Or(o.Crashes, crashes.New("", o.Log.Logger))
	if n.sockets == nil {
		n.sockets = &sockets.Sockets{}
	}
	if cfg.Admin.Statements > 0 {
		n.metrics.Sessions.Statements = workload.NewTable(cfg.Admin.Statements)
	}
	n.runCtx, n.cancelRun = context.WithCancel(context.Background())
	n.sessions = newServer(cfg, o.Log, n.metrics, poller, console.ClientIDsAbove(cfg.Fleet(), o.origin.LastID))
	n.applyLimits(cfg)
	n.metrics.RegisterCodeCache(&n.code)
	if n.sessions.Recovery, err = recovery.NewKeys(cfg.Gossip.ClusterName, cfg.RecoveryKeys()...); err != nil {
		return nil, err
	}
	if n.sessions.Admission, err = newAdmission(o); err != nil {
		n.Close()
		return nil, err
	}
	n.sessions.Sends = o.Memory.Sends()
	if o.Memory != nil {
		n.background.Go(func() { o.Memory.Run(n.runCtx, n.shortOfCPU) })
	}
	n.metrics.RegisterAdmission(n.sessions.Admission)
	if err := n.assemble(o); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

func newServer(cfg *configs.Config, log *telemetry.Logger, m *telemetry.Metrics, p *idle.Poller, lastID actor.ID) *session.Server {
	return &session.Server{
		System: actor.NewSystem(actor.IDsAbove(lastID), actor.OnPanic(func(i actor.Info, p *actor.PanicError) {
			log.Error("actor panicked", "kind", i.Kind, "id", i.ID, "err", p.Error(), "stack", string(p.Stack))
		})),
		Node: cfg.Proxy.InstanceID, Log: log.Logger, Metrics: m.Sessions,
		Credentials: session.NewCredentials(), Passwords: throttle.NewPasswords(), Encryption: encryptionOffer(cfg.TLS.Mode), Strict: cfg.TLS.Strict,
		CleanTimeout: cfg.Pool.CleanTimeout, KeepAlive: clientKeepAlive(cfg),
		ErrorStyle: errorStyle(cfg), Match: backendMatch(cfg), Product: preloginVersion, Poller: p, LoopMark: loopMark(cfg),
		Balancers: cfg.Proxy.Balancers(), AddressAsHost: cfg.Proxy.AddressAsHost,
	}
}

// assemble creates the components that depend on others.
func (n *Node) assemble(o Options) error {
	t, err := n.tls.load(n.cfg, n.log.Logger)
	if err != nil {
		return err
	}
	if t != nil {
		n.sessions.SetTLS(t)
	}
	if n.keytabs, err = keytabs.Load(n.cfg, keytabs.Empty(n.network)); err != nil {
		return err
	}
	n.aliases.Pool = spidalias.NewPool()
	n.fleet, err = fleet.New(n.cfg, fleet.Options{
		System: n.sessions.System, Workers: &n.workers, Log: n.log.Logger, Version: o.Version, Observe: n.metrics.CountRedisCall,
		Joins: n.joins, Predecessor: o.origin.Predecessor, Life: &n.life,
	})
	if err != nil {
		return err
	}
	watchAvailability(n)
	attachVacating(n)
	attachBlockers(n)
	attachAliases(n)
	n.habits = habitsync.New(n.fleet.CallAll)
	n.fleet.HandlePublic(habitsync.Topic, n.habits.Serve)
	n.changes = codeevents.New(n.fleet, n.applyCodeChange, n.log.Logger)
	var names, unlisted register.Value
	if !n.fleet.Alone() {
		names, unlisted = n.fleet.Register("directory"), n.fleet.Register("unlisted")
	}
	census := &clientcensus.Counter{
		Sessions: n.sessions, Used: new(clientcensus.UsedNames), PausedBuckets: n.pausedBuckets, CallAll: n.fleet.CallAll, Alone: n.fleet.Alone(), Log: n.log.Logger,
	}
	n.sessions.NamesUsed = census.Used.Add
	n.fleet.Handle(clientcensus.Topic, fleet.JSONHandler(census.Serve))
	n.routing, err = routing.Open(n.runCtx, n.cfg, routing.Options{
		Sessions: n.sessions, Clients: census, Log: n.log.Logger, Names: names, Unlisted: unlisted,
		Replaced: func() bool { return n.life.Phase().Replaced() }, LookupHost: n.resolver(), NoStateDir: o.NoStateDir,
		WithCredential: func(ctx context.Context) context.Context {
			// Reuse the node's Kerberos account instead of loading the keytab again. Its cache keeps
			// an outdated keytab from being retried until the domain locks the account.
			if a := n.keytabs.Node(); a != nil {
				return credential.NewContext(ctx, a.Credential())
			}
			return ctx
		},
	})
	if err != nil {
		return err
	}
	n.agreement.Table = n.routing.Table
	n.agreement.CallAll = n.fleet.CallAll
	n.agreement.Log = n.log.Logger
	n.agreement.CallEach, n.agreement.Reread = n.fleet.CallEach, n.routing.Reread
	n.fleet.HandlePublic(agreement.Topic, n.agreement.ServeDigest)
	n.fleet.HandlePublic(agreement.DetailTopic, fleet.JSONHandler(n.agreement.ServeDetail))
	n.fleet.Handle(routing.RefusalTopic, n.routing.ServeRefusal)
	n.fleet.Handle(directorycopy.Topic, directorycopy.Handler(n.routing.Offered))
	n.conversions = conversionreview.New(n.sessions, n.config, n.fleet.CallAll, n.log.Logger)
	n.history = historysync.Sync{Fleet: n.fleet, Days: n.days}
	n.revocations = revocations.Relay{Sessions: n.sessions, CallAll: n.fleet.CallAll, Workers: &n.workers, Log: n.log.Logger}
	n.status = &status.Node{
		Sessions: n.sessions, Fleet: n.fleet, Version: o.Version, Started: time.Now(), Buckets: n.statusBuckets, Config: n.config,
		Condition: n.condition, Unready: n.notReadyReason, Tables: status.Views(), Revocations: n.tls.revocations.Load, Routing: n.routing, Agreement: &n.agreement,
		Life: &n.life, Crashes: n.crashes, AliasShortage: n.aliases.Shortage, Conversions: n.conversions,
		Kerberos: func() []string {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.keytabs.Problems()
		},
	}
	n.status.Tables["help"], n.status.Pauses = console.Help, &n.pauses
	console.ServeFleet(n, n.status, n.log.Audit())
	n.fleet.Handle(reportTopic, fleet.JSONHandler(n.answerReport))
	n.fleet.Handle(historysync.InheritanceTopic, n.history.ServeInheritance)
	n.fleet.Handle(historysync.OwnTopic, n.history.ServeOwn)
	n.fleet.Handle(pageTopic, fleet.JSONHandler(n.servePage))
	n.fleet.HandlePublic(conversionreview.Topic, n.conversions.Serve)
	n.fleet.Handle(revocations.RefusedTopic, n.revocations.Serve)
	n.fleet.Handle(revocations.ConfirmedTopic, n.revocations.Serve)
	attachUpgrades(n, o.Next)
	n.metrics.Watch(n.status)
	for _, b := range n.cfg.EffectiveBuckets() {
		if err := n.addBucket(n.cfg, b); err != nil {
			return err
		}
	}
	n.publishRouting()
	n.fleet.HandleNotices(codeevents.Topic, n.changes.Receive)
	return n.attachPauses(o.NoStateDir)
}

// Start opens the ports and serves them.
func (n *Node) Start() error {
	if err := n.open(); err != nil {
		return err
	}
	n.activate()
	return nil
}

// open does the part of Start that can fail. No client or HTTP request is accepted yet. Other nodes can call this one
// from fleet.Start on, so anything that their calls use must exist before that.
func (n *Node) open() error {
	if err := n.openHTTP(); err != nil {
		return err
	}
	port, err := openClientPort(n, n.cfg)
	if err != nil {
		return err
	}
	n.port, n.addrs["tds"] = port, port.listener.Addr()
	if err := n.fleet.Start(n.cfg); err != nil {
		return err
	}
	if err := n.startRouting(); err != nil {
		return err
	}
	n.background.Go(func() { n.pauses.Run(n.runCtx) })
	n.background.Go(func() { n.aliases.Run(n.runCtx) })
	return nil
}

// activate begins to serve. The HTTP ports come last, because a request for an upgrade uses the sockets.
func (n *Node) activate() {
	n.crashes.Enter(n.status.Version) // not earlier, because an upgrade that fails kills its new process
	n.life.Enter(lifecycle.Serving)
	n.sessions.StartParking(parkAfter)
	n.sessions.KeepTime()
	n.port.serve()
	if idle := n.sockets.CloseUnused(slices.Collect(maps.Values(n.addrs))...); len(idle) > 0 {
		n.log.Warn("inherited sockets match no configured port and are not served", "addresses", idle)
	}
	n.background.Go(func() { n.routing.Run(n.runCtx) })
	if !n.fleet.Alone() {
		n.background.Go(func() { n.agreement.Run(n.runCtx) })
		n.background.Go(func() { n.isolation.Run(n.runCtx) })
		n.background.Go(func() { n.release.Run(n.runCtx) })
	}
	n.background.Go(func() { n.changedServers.Run(n.runCtx) })
	n.background.Go(func() { n.checkBucketLogins(n.runCtx) })
	n.background.Go(func() { n.blockers.Run(n.runCtx) })
	n.background.Go(func() { n.crashes.Watch(n.runCtx) })
	n.background.Go(func() { n.changes.Run(n.runCtx) })
	n.background.Go(func() { n.habits.Run(n.runCtx) })
	n.background.Go(func() { n.status.Record(n.runCtx) })
	n.background.Go(func() { n.measureUse(n.runCtx) })
	n.background.Go(func() { n.history.Absorb(n.runCtx, &n.life) })
	n.background.Go(func() { n.conversions.Run(n.runCtx) })
	n.background.Go(func() { n.status.Audit(n.runCtx, n.log.Logger) })
	n.http.serve(n.sessions.Trusts, n.log.Logger)
	n.logStart()
}

// logStart logs "serving" as soon as the node is ready for clients.
func (n *Node) logStart() {
	log := n.log.With("tds", n.addrs["tds"].String(), "buckets", len(n.statusBuckets()), "node", n.sessions.Node, "version", n.status.Version, "ledger", n.fleet.String())
	why := n.notReadyReason()
	if why == "" {
		log.Info("serving")
		return
	}
	log.Info("started; not ready for clients yet", "why", why)
	n.background.Go(func() {
		for n.notReadyReason() != "" {
			if !sleep.For(n.runCtx, portCheckInterval) {
				return
			}
		}
		log.Info("serving")
	})
}

// Addr returns the address of a port: "tds" for clients, or "health", "metrics" or "debug" for
// HTTP. "debug" exists only if it has a port of its own.
func (n *Node) Addr(port string) net.Addr { return n.addrs[port] }

// Status returns the node's state, for the console and the HTTP pages.
func (n *Node) Status() *status.Node { return n.status }

func (n *Node) config() *configs.Config {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cfg
}

// Close shuts the node down immediately. It may be called at any stage of startup.
func (n *Node) Close() {
	n.port.close()
	n.cancelRun()
	n.awaitReload()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	endClose := n.Upgrades.BeginClose()
	defer endClose()
	n.sessions.KillAll(refusal.Draining)
	n.agreement.Withdraw() // stop comparing routing, because the directory is not reread from here on
	n.sessions.Admission.Close()
	n.closedAtServers = n.closeBuckets(ctx)
	if n.fleet != nil {
		n.vacating.Close()
		n.fleet.Leave(ctx, n.closedAtServers)
	}
	_ = n.sessions.System.Shutdown(ctx, errors.New("the node is shutting down"))
	n.sessions.StopParking()
	n.sessions.StopTime()
	n.sessions.Serving.Wait()
	n.poller.Close()
	n.workers.Wait()
	if n.fleet != nil {
		n.fleet.Close()
	}
	n.Upgrades.ClosePrevious()
	n.http.close()
	n.background.Wait()
	n.log.Flush()
}

// awaitReload waits for a reload in progress. Operators and other nodes can ask for one until the end of Close, but it
// changes nothing once runCtx has ended. So the buckets are final when awaitReload returns.
func (n *Node) awaitReload() {
	if n.routing != nil {
		n.routing.Lock()
		defer n.routing.Unlock()
	}
}

const (
	// parkAfter is how long a client is idle before its session gives up its goroutine. A shorter
	// time saves little memory and costs busy clients time.
	parkAfter = time.Second
	// closeTimeout limits a graceful close.
	closeTimeout = 10 * time.Second
)
