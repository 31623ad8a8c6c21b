package leak

import (
	"regexp"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// waitFacts is what the test and the server have seen from the start of a period until a request's
// response. It does not depend on the nodes' accounts. The counts are upper bounds.
type waitFacts struct {
	Pool int // the connections that the node is sure to have: max_connections, or 0 in a fleet

	Held    int  // transactions that were open at the start
	Active  int  // other clients of the node that have logged in or sent a request
	Complex int  // those of them that have run code or created state
	Plain   bool // this request does neither

	serverCounts
	Impaired  bool // an event has made some code or database inaccessible
	Refused   bool // the server has refused a login today; a node learns of its recovery only by trying again
	Slow      bool // a response has taken slowLogin within unavailableFor, so a node may have given up a login to the server
	CodeKnown bool // the same request has run before, and no code has changed
}

// slowLogin is how long a node with a full pool waits for a login, before the database counts as unavailable.
const slowLogin = time.Second

// unavailableFor is how long that lasts if no login succeeds. The node drops a breaker at the first tick that is ten
// seconds after the time for its retry, which makes 12 s. A request that saw it may complete a second later.
const unavailableFor = 13 * time.Second

// serverCounts are counts of the pooled server.
type serverCounts struct {
	Catalog     int // queries of catalog views
	Definitions int // those that read definitions
	Connects    int
}

// waitReasons has a condition for each reason that can be true on an ordinary day. The condition is
// necessary, so a reason is false without it. All other reasons, such as a pause, are false.
var waitReasons = []struct {
	name, text string
	holds      func(f waitFacts) bool
}{
	{"pool-full", "all connections of this node are in use", func(f waitFacts) bool {
		return f.Held+f.Active+f.Catalog+f.Connects >= f.Pool
	}},
	{"pin-margin", "the request would pin a connection", func(f waitFacts) bool {
		return !f.Plain && f.Complex >= f.Pool-1
	}},
	{"turnover", "a connection must first be reset, replaced or allowed to log in", func(f waitFacts) bool {
		return f.Active+f.Catalog+f.Connects > 0
	}},
	{"unavailable", "the server or the database is unavailable", func(f waitFacts) bool { return f.Impaired || f.Refused || f.Slow }},
	{"lookup", "a lookup of stored code is in progress", waitFacts.readsCode},
	{"unread-share", "clients that have run unread stored code", waitFacts.runsUnreadCode},
	{"last-for-lookup", "the last connection is kept for the lookup", func(f waitFacts) bool {
		return f.runsUnreadCode() && f.Held+f.Active >= f.Pool-1
	}},
	{"last-for-calls", "the last connection is kept until the stored code", func(f waitFacts) bool {
		return f.readsCode() && (!f.CodeKnown || f.Definitions > 0) && f.Held+f.Active >= f.Pool-1
	}},
	{"cpu", "this node is short of CPU", func(waitFacts) bool { return true }}, // only a clock could refute it
}

// readsCode reports whether a lookup has reached the server, or may have been unable to.
func (f waitFacts) readsCode() bool {
	return f.Catalog > 0 || f.Impaired || f.Active > 0 && f.Held+f.Active >= f.Pool
}

func (f waitFacts) runsUnreadCode() bool { return f.readsCode() && (!f.Plain || f.Complex > 0) }

// judge returns the short name of a recorded reason, and whether the facts allow it.
func (f waitFacts) judge(why string) (name string, holds bool) {
	for _, r := range waitReasons {
		if strings.HasPrefix(why, r.text) {
			return r.name, r.holds(f)
		}
	}
	return "", false
}

// showsFullPool matches the reason that SHOW QUEUE gives for a full pool.
var showsFullPool = regexp.MustCompile(`^all (\d+ )?connections .*in use`).MatchString

// activity records the facts of the current period, which began when the nodes were last at rest. It is
// safe for concurrent use.
type activity struct {
	day                  *day
	catalog, definitions *sandbox.ActiveCatalogFault

	mu       sync.Mutex
	running  map[*time.Time]bool // when the unanswered logins and requests began
	lastSlow time.Time           // when the last one that took slowLogin ended
	held     int
	clients  map[activeClient]bool // true if the client has sent a request that is not plain
	impaired [2]bool               // in the previous period and in this one
	// The server's counts at the start of the previous period and of this one. The node may still be
	// analyzing what it read in the previous one.
	counts [2]serverCounts
}

type activeClient struct {
	node *nodetest.Node
	id   int64
}

func newActivity(d *day) *activity {
	return &activity{
		day: d, running: map[*time.Time]bool{}, clients: map[activeClient]bool{}, catalog: d.servers[0].SetCatalogFault(sandbox.CatalogFault{}),
		definitions: d.servers[0].SetCatalogFault(sandbox.CatalogFault{View: "sys.sql_modules"}),
	}
}

func (a *activity) serverCounts() serverCounts {
	return serverCounts{a.catalog.Queries(), a.definitions.Queries(), a.day.servers[0].Stats().TotalConnections}
}

func (a *activity) startPeriod(held int, counts serverCounts) {
	a.mu.Lock()
	defer a.mu.Unlock()
	clear(a.clients)
	a.held, a.impaired, a.counts = held, [2]bool{a.impaired[1]}, [2]serverCounts{a.counts[1], counts}
}

// impair notes that code or a database is about to become inaccessible.
func (a *activity) impair() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.impaired[1] = true
}

// record notes that a client is about to log in or send a request.
func (a *activity) record(c *dayConn, plain bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	key := activeClient{c.node, c.id}
	a.clients[key] = a.clients[key] || !plain
}

// watch times a client's login or request, until end is called.
func (a *activity) watch() (end func()) {
	start := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running[&start] = true
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		delete(a.running, &start)
		if time.Since(start) >= slowLogin {
			a.lastSlow = time.Now()
		}
	}
}

// recentlySlow returns waitFacts.Slow. The caller holds mu.
func (a *activity) recentlySlow() bool {
	for start := range a.running {
		if time.Since(*start) >= slowLogin {
			return true
		}
	}
	return time.Since(a.lastSlow) < unavailableFor
}

// facts returns the facts for the request that c has just completed.
func (a *activity) facts(c *dayConn, plain bool) waitFacts {
	now := a.serverCounts()
	a.mu.Lock()
	defer a.mu.Unlock()
	f := waitFacts{Held: a.held, Plain: plain, Impaired: a.impaired[0] || a.impaired[1], CodeKnown: c.codeKnown}
	f.serverCounts = serverCounts{now.Catalog - a.counts[0].Catalog, now.Definitions - a.counts[0].Definitions, now.Connects - a.counts[1].Connects}
	f.Refused = a.day.servers[0].Stats().FailedLogins > 0
	f.Slow = a.recentlySlow()
	if len(a.day.nodes.all) == 1 {
		f.Pool = a.day.pool
	}
	for key, isComplex := range a.clients {
		if key.node == c.node && key.id != c.id {
			f.Active++
			if isComplex {
				f.Complex++
			}
		}
	}
	return f
}
