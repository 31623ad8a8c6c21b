package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/admission"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/netio/sendbudget"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// count is a Counter and a Summary.
type count struct{ n atomic.Int64 }

func (c *count) Inc()           { c.n.Add(1) }
func (c *count) Add(n int)      { c.n.Add(int64(n)) }
func (c *count) Update(float64) { c.n.Add(1) }
func (c *count) get() int       { return int(c.n.Load()) }

// counts are counters by name.
type counts struct {
	mu sync.Mutex
	m  map[string]*count
}

func (c *counts) of(name string) Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[string]*count{}
	}
	if c.m[name] == nil {
		c.m[name] = &count{}
	}
	return c.m[name]
}

func (c *counts) get(name string) int { return c.of(name).(*count).get() }

// names returns the names of the counters that have been used.
func (c *counts) names() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, k := range c.m {
		if k.get() > 0 {
			all = append(all, name)
		}
	}
	return all
}

func (c *counts) total() (sum int) {
	for _, name := range c.names() {
		sum += c.get(name)
	}
	return sum
}

// node is the part of a node that sessions need: one bucket and one port.
type node struct {
	log      logOutput // the sessions' log
	t        testing.TB
	srv      *Server
	bucket   bucket.Config
	governor *bucket.Metrics
	dropped  counts
	errors   counts
	trips    counts // the node's own round trips, by purpose
	queries  count
	failing  count
	logins   count
	listener net.Listener
	cert     tls.Certificate
}

// logOutput discards its input until a test sets a destination.
type logOutput struct{ w atomic.Pointer[io.Writer] }

func (l *logOutput) to(w io.Writer) { l.w.Store(&w) }

func (l *logOutput) Write(b []byte) (int, error) {
	if w := l.w.Load(); w != nil {
		return (*w).Write(b)
	}
	return len(b), nil
}

// setup is the node configuration that a test may change.
type setup struct {
	limit        int
	queue        bucket.QueueSettings
	tls          bool
	encryption   tds.Offer // applies if tls is set; 0 means OfferFull
	strict       bool
	loginTimeout time.Duration
	cleanTimeout time.Duration
	timeouts     Timeouts
	target       backend.Target
	mapping      Mapping
	username     string
	password     string
	style        refusal.Style
	bucket       func(*bucket.Config)
	transaction  *TransactionSettings
	mars         int // memory limit for unread MARS results, in bytes
	sends        *sendbudget.Budget
	roundTrips   *roundtrip.Counters
	admission    admission.Options
	releasing    func() *refusal.Error
	recovery     *recovery.Keys
	keepAlive    net.KeepAliveConfig
}

// abortsSilentServers makes the node free a slot after one second if the server ignores the
// connection's close. By default the slot stays reserved, for minutes if the server's host responds.
func abortsSilentServers(o *setup) { o.target.ServerKeepAlive = 0 }

// rounds is how often a test repeats a random or racing step: a quarter of n under -short.
func rounds(n int) int {
	if testing.Short() {
		return (n + 3) / 4
	}
	return n
}

// generousTimeout replaces the default of each timeout that a busy machine could exceed. It is shorter
// than testwait.Timeout, so that a test fails with the node's error.
const generousTimeout = testwait.Timeout * 3 / 4

// startNode starts a node with one bucket, "b1", whose server is at address. Logins to the database
// "nowhere" have no route. The node has the shipped defaults, with these exceptions:
//
//   - Timeouts are long, and client timeouts are enforced only when the test calls expire.
//   - Clients are parked only when the test calls park.
//   - Nothing is encrypted unless the test asks for it.
func startNode(t testing.TB, address string, change func(*setup)) *node {
	t.Helper()
	d := configs.Defaults()
	o := setup{
		limit: 4, queue: bucket.QueueSettings{Timeout: generousTimeout, MaxSize: d.Proxy.MaxQueueSize},
		loginTimeout: generousTimeout, cleanTimeout: generousTimeout, strict: d.TLS.Strict, mars: d.Proxy.MARSMemory << 20,
		target: backend.Target{
			Bucket: "b1", Address: address, ConnectTimeout: generousTimeout, CleanTimeout: generousTimeout,
			KeepAlive: d.Proxy.ClientKeepAlive, ServerKeepAlive: d.Pool.ServerKeepAlive, DeadServerTimeout: d.Pool.DeadServerTimeout,
			SkipResetCheck: !d.Pool.ResetCheck, ShareDatabases: d.Pool.ShareDatabases, Enclaves: new(backend.Enclaves),
			DialContext: testnet.DialHook(t),
		},
	}
	if change != nil {
		change(&o)
	}
	n := &node{t: t}
	var poller *idle.Poller
	var err error
	if !testnet.IsVirtual(t) {
		if poller, err = idle.NewPoller(); err != nil {
			t.Fatal(err)
		}
	} else if o.admission.Pass == nil {
		o.admission.Pass = runtime.Gosched // the default waits for a pipe, behind sockets that do not exist here
	}
	log := slog.New(slog.DiscardHandler)
	sys := actor.NewSystem()
	var workers sync.WaitGroup
	n.governor = &bucket.Metrics{
		Acquired: &count{}, AcquiredAfterWait: &count{}, Released: &count{}, QueueTimeout: &count{}, QueueFull: &count{},
		Cancelled: &count{}, DialFailed: &count{}, CleanFailed: &count{}, QueueWait: &count{}, AcquireSeconds: &count{}, LoginSeconds: &n.logins,
	}
	cfg := bucket.Config{
		ID: "b1", Node: "n1",
		Settings: bucket.Settings{
			Limit: o.limit, MaxIdleTime: d.Pool.MaxIdleTime, MaxLifetime: d.Pool.MaxLifetime, CheckEvery: d.Proxy.HealthCheckInterval,
			MaxParallelLogins: d.Pool.MaxParallelLogins, RefuseEarly: d.Proxy.RefuseEarly, FailedLogins: d.Clients.FailedLogins,
			ReverifyAfter: d.Auth.ReverifyAfter,
		},
		Queue: o.queue, Target: &o.target, Metrics: n.governor, Log: log,
	}
	if o.bucket != nil {
		o.bucket(&cfg)
	}
	n.bucket = cfg
	governor := bucket.Spawn(sys, cfg, &workers, poller)
	n.srv = &Server{
		System: sys, Node: "n1", Log: slog.New(slog.NewTextHandler(&n.log, nil)), Credentials: NewCredentials(), Poller: poller,
		Strict: o.strict, CleanTimeout: o.cleanTimeout, ErrorStyle: o.style,
		Match: backend.Match{
			AppName: true, OtherApps: true, DetectHost: d.DetectsHostName(), NodeName: "n1", MaxPacket: d.Proxy.PacketSizeLimit,
		},
		Product: tds.ProductVersion{Major: 16},
	}
	n.srv.SetLimits(o.loginTimeout, d.Clients.MaxHandshakes, o.mars)
	if n.srv.Admission, err = admission.New(o.admission); err != nil {
		t.Fatal(err)
	}
	n.srv.TableMemory.SetLimit(d.SavedTableBudget(math.MaxInt64))
	n.srv.Sends = o.sends
	n.srv.Releasing = o.releasing
	n.srv.Recovery = o.recovery
	n.srv.KeepAlive = o.keepAlive
	n.srv.Metrics = &Metrics{LoginSeconds: &count{}, Dropped: n.dropped.of, Statements: workload.NewTable(d.Admin.Statements)}
	if o.tls {
		n.cert = tdstest.Certificate(t, 0)
		n.srv.Encryption = cmp.Or(o.encryption, tds.OfferFull)
		n.srv.SetTLS(&tls.Config{Certificates: []tls.Certificate{n.cert}})
	}
	if t := o.transaction; t != nil && t.StoredCode != nil {
		t.StoredCode.Pool = func() (size, inUse int) { return o.limit, int(n.governor.Gauges.InUse()) }
		t.QueueTimeout = o.queue.Timeout
		if t.StoredCode.Budget == nil { // periodic code checks would change the counts of resets and logins
			t.StoredCode.Budget = func() float64 { return 0 }
		}
	}
	bm := &BucketMetrics{Cancels: new(count), QuerySeconds: &n.queries, ServerPackets: &count{}, Errors: n.errors.of, Failing: &n.failing, RoundTrips: o.roundTrips}
	bm.Pool = &n.governor.Gauges
	if bm.RoundTrips == nil {
		bm.RoundTrips = roundtrip.NewCounters(func(p roundtrip.Purpose, _ bool) roundtrip.Counter { return n.trips.of(p.String()) })
	}
	for _, typ := range []tds.PacketType{tds.PacketSQLBatch, tds.PacketRPC, tds.PacketAttention} {
		bm.ClientPackets[typ] = &count{}
	}
	n.srv.Routing.Store(&Routing{
		Route: func(l *tds.Login7) string {
			if l.Database == "nowhere" {
				return ""
			}
			return "b1"
		},
		Mapping: o.mapping, Timeouts: func(Client) *Timeouts { return &o.timeouts }, ShortestTimeout: minSweepInterval,
		Buckets: map[string]*Bucket{"b1": {ID: "b1", Governor: governor, Username: o.username, Password: o.password, Metrics: bm, Transaction: o.transaction, Traffic: new(workload.Traffic)}},
	})
	n.listener = testnet.Listen(t)
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		for {
			c, err := n.listener.Accept()
			if err != nil {
				return
			}
			n.srv.Accept(c)
		}
	}()
	t.Cleanup(func() {
		n.listener.Close()
		<-accepting
		n.srv.KillAll(refusal.Draining)
		n.srv.Admission.Close()
		if o.transaction != nil && o.transaction.StoredCode != nil {
			o.transaction.StoredCode.Close()
		}
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
		defer cancel()
		if err := sys.Shutdown(ctx, nil); err != nil {
			t.Error(err)
		}
		n.srv.StopTime()
		n.srv.Serving.Wait()
		poller.Close() // close the poller first, because it may start workers
		workers.Wait()
		if c := n.srv.Connections(); c != 0 {
			t.Errorf("%d clients are still counted", c)
		}
	})
	return n
}

func (n *node) addr() string { return n.listener.Addr().String() }

// expire enforces the clients' timeouts until cond is true. Timeouts expire only during this call,
// however slowly the test's other steps run.
func (n *node) expire(what string, cond func() bool) {
	n.t.Helper()
	n.srv.KeepTime()
	defer n.srv.StopTime()
	testwait.Until(n.t, what, cond)
}

// expireOne enforces the clients' timeouts until one has expired for the given cause.
func (n *node) expireOne(cause refusal.Cause) {
	n.t.Helper()
	n.expire(cause.String(), func() bool { return n.errors.get(cause.String()) > 0 })
}

// withQueueTimeout runs f with the queue timeout set to d, and then restores the timeout. The
// test's other requests need the long timeout, because a connection may still be on its way back to
// the pool.
func (n *node) withQueueTimeout(d time.Duration, f func()) {
	n.t.Helper()
	configure := func(q bucket.QueueSettings) {
		if err := n.srv.Routing.Load().Buckets["b1"].Governor.Tell(bucket.Configure{Settings: n.bucket.Settings, Queue: q}); err != nil {
			n.t.Fatal(err)
		}
	}
	short := n.bucket.Queue
	short.Timeout = d
	configure(short)
	f()
	configure(n.bucket.Queue)
}

// timesOutInQueue sends a batch that must get no connection within d.
func (n *node) timesOutInQueue(c *tdstest.Client, text string, d time.Duration) {
	n.t.Helper()
	n.withQueueTimeout(d, func() {
		n.t.Helper()
		if r, err := c.Query(text); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.QueueTimeout)}) {
			n.t.Errorf("got %v, %v, want a queue timeout", errorNumbers(r), err)
		}
	})
}

// eventually polls until cond is true.
func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	testwait.Until(t, what, cond)
}

// awaitGauges waits until the bucket has these numbers of connections open, idle and leased.
func (n *node) awaitGauges(open, idle, leased int64) {
	n.t.Helper()
	g := &n.governor.Gauges
	reached := false
	defer func() {
		if !reached {
			n.t.Logf("open, idle, leased are %d, %d, %d", g.Open.Load(), g.Unused(), g.InUse())
		}
	}()
	eventually(n.t, fmt.Sprintf("open, idle, leased are %d, %d, %d", open, idle, leased), func() bool {
		return g.Open.Load() == open && g.Unused() == idle && g.InUse() == leased
	})
	reached = true
}

// awaitNoClients waits until no client is connected.
func (n *node) awaitNoClients() {
	n.t.Helper()
	eventually(n.t, "all sessions end", func() bool { return n.srv.Connections() == 0 })
}

func credentials() tdstest.ClientConfig {
	return tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{UserName: "u", Password: "p", Database: "db"}}
}

func (n *node) clientTLS() *tls.Config {
	return &tls.Config{RootCAs: tdstest.Roots(n.cert), ServerName: "localhost"}
}

// dial connects a client without sending anything.
func (n *node) dial() *tdstest.Client {
	n.t.Helper()
	return dial(n.t, n.addr())
}

func dial(t testing.TB, address string) *tdstest.Client {
	t.Helper()
	conn := testnet.Dial(t, address)
	if testnet.IsVirtual(t) {
		pause(time.Microsecond) // the node records times as a connection's age, where 0 means never
	}
	if _, measured := t.(*testing.B); !measured {
		conn = progressConn{conn.(tcpConn)}
	}
	c := tdstest.NewClient(conn)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// progressConn renews its deadline with each read and write, so that only a stall exceeds it.
type progressConn struct{ tcpConn }

// tcpConn omits ReadFrom and WriteTo, through which io.Copy would bypass the deadline.
type tcpConn interface {
	net.Conn
	CloseWrite() error
	SetLinger(sec int) error
}

func (c progressConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout)) // if the connection is closed, Read fails too
	return c.tcpConn.Read(b)
}

func (c progressConn) Write(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(testwait.Timeout)) // if the connection is closed, Write fails too
	return c.tcpConn.Write(b)
}

// connect logs a client in.
func (n *node) connect(cfg tdstest.ClientConfig) *tdstest.Client {
	n.t.Helper()
	c := n.dial()
	if err := c.Connect(cfg); err != nil {
		n.t.Fatal(err)
	}
	return c
}

// query runs a batch that must succeed.
func query(t testing.TB, c *tdstest.Client, text string) tdstest.Response {
	t.Helper()
	r, err := c.Query(text)
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r
}

// expectClosed checks that the node has closed c's connection.
func expectClosed(t testing.TB, c *tdstest.Client) {
	t.Helper()
	if r, err := c.Read(); err == nil {
		t.Fatalf("the connection lives on and gave %+v", r)
	} else if ne := net.Error(nil); asTimeout(err, &ne) {
		t.Fatal("the connection was not closed")
	}
}

func asTimeout(err error, ne *net.Error) bool {
	return errors.As(err, ne) && (*ne).Timeout()
}

// errorNumbers returns the error numbers of a response.
func errorNumbers(r tdstest.Response) (all []int32) {
	for _, e := range r.Errors() {
		all = append(all, e.Number)
	}
	return all
}

func (g *registry) all() (refs []Ref) {
	g.each(func(m member) { refs = append(refs, m.ref) })
	return refs
}
