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

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

var (
	flagDaySeed     = flag.Uint64("day.seed", 1, "ordinary day: first seed")
	flagDaySeeds    = flag.Uint64("day.seeds", 5, "ordinary day: number of seeds")
	flagDayEvents   = flag.Int("day.events", 5, "ordinary day: events per seed")
	flagDayOnly     = flag.String("day.only", "", "ordinary day: events to choose from, separated by commas (default: all)")
	flagDayDirect   = flag.Bool("day.direct", false, "ordinary day: bypass the node on both sides, to check the test itself")
	flagDayDefaults = flag.Bool("day.defaults", true, "ordinary day: some clients log in without a database and language")
	flagDayTimeout  = flag.Duration("day.timeout", testwait.Timeout/2, "ordinary day: the time for a response, and for pins to end")
	flagDayLog      = flag.String("day.log", "warn", "ordinary day: the node's log level")
)

// While databases, logins and nodes change, clients of a full pool get the same responses as
// direct clients, are pinned only while they have state, and wait only for a reason that is true.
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
		t.Logf("%d seeds, %d responses compared, %d transactions released\nevents: %s\nforms: %s\nidle clients by state: %s\n"+
			"waits by reason: %s\nwaits seen in the queue: %d\nexceptions of the schedule: %s\npins without state: %s\nfailed seeds: %s",
			*flagDaySeeds, totals.compared.Load(), totals.released.Load(), totals.events.list(), totals.forms.list(), totals.states.list(),
			totals.waits.list(), totals.seenWaiting.Load(), totals.exceptions.list(dayExceptions...), totals.excusedPins.list(pinExceptions...), totals.failures.list())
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
	compared, seenWaiting, released   atomic.Int64
	events, forms, states, waits      counters
	exceptions, excusedPins, failures counters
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

	servers [2]*sandbox.Server // the server behind the nodes, and the one for direct connections
	nodes   dayNodes
	clients []*dayClient

	connections atomic.Int64 // numbers the connections
	activity    *activity
	waits       *waitLog
	releases    nodetest.Releases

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
	workers                   int  // number of active clients
	unreadable                bool // no login can read the code of some database
}

// roomyPool is so large that nodes keep their idle connections, because no other node needs the slots.
const roomyPool = 60

func newDay(t *testing.T, seed uint64, totals *dayTotals) *day {
	d := &day{
		t: t, seed: seed, r: rand.New(rand.NewPCG(seed, 0)), totals: totals, began: time.Now(), event: "start",
		defaultShop: shops[0], appPassword: nodetest.Password, readerPassword: nodetest.Password,
	}
	d.pool = []int{1, 2, 4, 6}[seed%4]
	d.nodes = dayNodes{day: d, all: make([]*nodetest.Node, 1)}
	if seed%5 == 0 {
		d.pool, d.nodes.all = []int{6, roomyPool, 12}[seed/5%3], make([]*nodetest.Node, 3)
	}
	d.bucketLogin, d.shareDatabases = d.r.IntN(2) == 0, d.r.IntN(4) == 0
	d.executeOnly = d.bucketLogin && d.r.IntN(2) == 0
	if seed%8 == 2 { // one of the default seeds has the logins that the manual advises
		d.bucketLogin, d.executeOnly = true, true
	}
	if d.executeOnly && d.pool == 1 {
		d.executeOnly = false
		totals.exceptions.add(exceptPoolOfOne)
	}
	d.workers = min(d.pool, 12) + 3
	for i := range d.servers {
		d.servers[i] = nodetest.Server(t, d.releases.Watch(t, sandbox.Options{Databases: []string{"shop1", "shop2", "archive", "staging"}, SchemaLocks: true, KeepEvents: 1 << 12}))
	}
	d.activity, d.waits = newActivity(d), newWaitLog()
	d.install()
	delay := pickRandom(d.r, 0, 0, 5*time.Millisecond, 20*time.Millisecond)
	d.servers[0].SetCatalogFault(sandbox.CatalogFault{Delay: delay})
	for i := range d.workers {
		d.clients = append(d.clients, &dayClient{day: d, id: i, shop: shops[i%len(shops)], r: rand.New(rand.NewPCG(seed, uint64(i+1)))})
	}
	d.timeline = nil
	d.note("%d nodes, %d clients, max_connections %d, bucket login %t, clients lack VIEW DEFINITION %t, share_databases %t, catalog delay %v",
		len(d.nodes.all), len(d.clients), d.pool, d.bucketLogin, d.executeOnly, d.shareDatabases, delay)
	return d
}

func (d *day) run(events []dayEvent) {
	defer d.disconnect(shops...)
	d.nodes.start()
	for i := range *flagDayEvents {
		d.work()
		e := pickRandom(d.r, events...)
		if i == 0 {
			e = events[(d.seed-1)%uint64(len(events))]
		}
		d.event = e.name
		d.totals.events.add(e.name)
		d.note("EVENT %s", e.name)
		e.run(d)
		if d.r.IntN(2) == 0 { // otherwise the next event meets the pins that remain
			d.awaitNoPins()
		}
	}
	d.awaitNoPins() // while the clients are idle
	d.work()
	d.event = "the last work"
	d.fillPool()
	d.runDesktops()
}

// work lets the clients run a few tasks each, concurrently, and waits for them. The
// given actions run at the same time, so they must not affect any response.
func (d *day) work(actions ...func()) {
	d.note("clients work")
	if d.archiveDown || d.reportLocked || d.closedShop != "" || d.unreadable {
		d.activity.impair()
	}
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
	d.t.Fatalf("seed %d, in or after %s: %v\nschedule:%s\npins:%s\nconnections:%s\nreplay: make day SEED=%d DAYS=1",
		d.seed, d.event, err, strings.Join(d.timeline, ""), d.pins(), holdersAt(d.nodes.all...), d.seed)
}
