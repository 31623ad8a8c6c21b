package leak

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

var (
	flagDaySeed     = flag.Uint64("day.seed", 1, "ordinary day: first seed")
	flagDaySeeds    = flag.Uint64("day.seeds", 4, "ordinary day: number of seeds")
	flagDayEvents   = flag.Int("day.events", 5, "ordinary day: events per seed")
	flagDayOnly     = flag.String("day.only", "", "ordinary day: events to choose from, separated by commas (default: all)")
	flagDayDirect   = flag.Bool("day.direct", false, "ordinary day: bypass the node on both sides, to check the test itself")
	flagDayDefaults = flag.Bool("day.defaults", true, "ordinary day: some clients log in without a database and language")
	flagDayTimeout  = flag.Duration("day.timeout", testwait.Timeout/2, "ordinary day: queue_timeout, and the time for pins to end")
	flagDayLog      = flag.String("day.log", "warn", "ordinary day: the node's log level")
)

// While databases, logins and nodes change, clients of a full pool get the same responses as
// direct clients, and no pin outlasts its cause.
func TestOrdinaryDay(t *testing.T) {
	var events []dayEvent
	for _, e := range dayEvents {
		if *flagDayOnly == "" || slices.Contains(strings.Split(*flagDayOnly, ","), e.name) {
			events = append(events, e)
		}
	}
	if len(events) == 0 {
		t.Fatalf("-day.only=%s names no event", *flagDayOnly)
	}
	totals := new(dayTotals)
	t.Cleanup(func() {
		t.Logf("%d seeds, %d responses compared\nevents: %s\nexceptions: %s\nfailed seeds: %s",
			*flagDaySeeds, totals.compared.Load(), totals.events.list(), totals.exceptions.list(dayExceptions...), totals.failures.list())
	})
	for i := range *flagDaySeeds {
		seed := *flagDaySeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			newDay(t, seed, totals).run(events)
		})
	}
}

type dayTotals struct {
	compared                     atomic.Int64
	events, exceptions, failures counters
}

// day is the run of one seed. Only the test's goroutine changes it.
type day struct {
	t        *testing.T
	seed     uint64
	r        *rand.Rand
	totals   *dayTotals
	began    time.Time
	event    string // name of the current or last event
	timeline []string

	servers [2]*sandbox.Server // the server behind the node, and the one for direct connections
	node    *nodetest.Node
	clients []*dayClient

	pool           int
	bucketLogin    bool
	executeOnly    bool // only the bucket's login has VIEW DEFINITION
	shareDatabases bool

	appPassword, readerPassword string
	defaultShop                 string // DEFAULT_DATABASE of the clients' login
	versions                    int    // the last number used for a password or a version of code

	// Restrictions that the current event places on clients.
	archiveDown, reportLocked bool
	closedShop                string
	workers                   int // number of active clients
}

func newDay(t *testing.T, seed uint64, totals *dayTotals) *day {
	d := &day{
		t: t, seed: seed, r: rand.New(rand.NewPCG(seed, 0)), totals: totals, began: time.Now(), event: "start",
		defaultShop: shops[0], appPassword: nodetest.Password, readerPassword: nodetest.Password,
	}
	d.pool = []int{1, 2, 4, 6}[seed%4]
	d.bucketLogin, d.shareDatabases = d.r.IntN(2) == 0, d.r.IntN(4) == 0
	d.executeOnly = d.bucketLogin && d.pool > 1 && d.r.IntN(2) == 0
	d.workers = d.pool + 3
	for i := range d.servers {
		d.servers[i] = nodetest.Server(t, sandbox.Options{Databases: []string{"shop1", "shop2", "archive", "staging"}, SchemaLocks: true})
	}
	d.install()
	delay := pickRandom(d.r, 0, 0, 5*time.Millisecond, 20*time.Millisecond)
	d.servers[0].SetCatalogFault(sandbox.CatalogFault{Delay: delay})
	for i := range d.workers {
		d.clients = append(d.clients, &dayClient{day: d, id: i, shop: shops[i%len(shops)], r: rand.New(rand.NewPCG(seed, uint64(i+1)))})
	}
	d.timeline = nil
	d.note("%d clients, max_connections %d, bucket login %t, clients lack VIEW DEFINITION %t, share_databases %t, catalog delay %v",
		len(d.clients), d.pool, d.bucketLogin, d.executeOnly, d.shareDatabases, delay)
	return d
}

func (d *day) run(events []dayEvent) {
	defer d.disconnect(shops...)
	d.coldStart()
	for range *flagDayEvents {
		d.work()
		e := pickRandom(d.r, events...)
		d.event = e.name
		d.totals.events.add(e.name)
		d.note("EVENT %s", e.name)
		e.run(d)
	}
	d.awaitNoPins() // while the clients are idle
	d.work()
	d.awaitNoPins()
}

func (d *day) config() *configs.Config {
	b := nodetest.Bucket("bucket-001", d.servers[0], d.pool)
	if d.bucketLogin {
		b.Username, b.Password = "reader", configs.Secret(d.readerPassword)
	}
	c := nodetest.ConsoleConfig(b)
	c.DefaultBucket, c.Log.Level = b.ID, *flagDayLog
	c.Proxy.Pooling, c.Proxy.QueueTimeout = configs.PoolingTransaction, *flagDayTimeout
	c.Pool.ShareDatabases, c.BackendTLS.Mode = d.shareDatabases, configs.BackendTLSOff
	return c
}

// work lets the clients run a few tasks each, concurrently, and waits for them. The
// given actions run at the same time, so they must not affect any response.
func (d *day) work(actions ...func()) {
	d.note("clients work")
	var first atomic.Pointer[error]
	var wg sync.WaitGroup
	defer wg.Wait() // also waits for the clients if an action fails the test
	for _, c := range d.clients[:d.workers] {
		wg.Go(func() {
			for i := 0; i < 3 && first.Load() == nil; i++ {
				if err := c.runTask(); err != nil {
					err = fmt.Errorf("client host%d in %s: %w", c.id, c.shop, err)
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	for _, action := range actions {
		action()
	}
	wg.Wait()
	if err := first.Load(); err != nil {
		d.check(*err)
	}
}

// disconnect closes the clients of some databases. They log in again with their next task.
func (d *day) disconnect(databases ...string) {
	for _, c := range d.clients {
		if slices.Contains(databases, c.shop) {
			c.conn.close()
		}
	}
}

// awaitNoPins waits until no client keeps a connection. On a fresh node, no task
// causes a pin.
func (d *day) awaitNoPins() {
	d.note("clients are idle")
	deadline, released := time.Now().Add(*flagDayTimeout), false
	testwait.Within(d.t, *flagDayTimeout+responseTimeout, "pins end", func() bool {
		released = d.node.InUse() == 0 && d.pins() == ""
		return released || time.Now().After(deadline)
	})
	if !released {
		d.check(&dayError{"pin remains", fmt.Sprintf("%d connections are in use", d.node.InUse())})
	}
}

func (d *day) pins() string {
	if d.node == nil {
		return ""
	}
	var b strings.Builder
	for _, s := range d.node.Sessions(d.t, "bucket-001") {
		for _, p := range s.Pins {
			fmt.Fprintf(&b, "\n  %s in %s: %s %s for %v", s.Host, s.Database, p.Reason, p.Name, p.For.Round(time.Millisecond))
		}
	}
	return b.String()
}

func (d *day) note(format string, args ...any) {
	d.timeline = append(d.timeline, d.withTimestamp(fmt.Sprintf(format, args...)))
}

func (d *day) withTimestamp(text string) string {
	return fmt.Sprintf("\n%8.3f %s", time.Since(d.began).Seconds(), text)
}

// dayError is a failure with a kind, by which failed seeds are counted.
type dayError struct{ kind, detail string }

func (e *dayError) Error() string { return e.kind + ": " + e.detail }

// check ends the seed with a report if err is not nil.
func (d *day) check(err error) {
	if err == nil {
		return
	}
	kind := "other"
	if e, ok := errors.AsType[*dayError](err); ok {
		kind = e.kind
	}
	d.totals.failures.add(kind)
	d.t.Fatalf("seed %d, in or after %s: %v\nschedule:%s\npins:%s\nreplay: make day SEED=%d DAYS=1",
		d.seed, d.event, err, strings.Join(d.timeline, ""), d.pins(), d.seed)
}
