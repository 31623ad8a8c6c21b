// Package readiness records, for a bucket in observe mode, how many connections transaction
// pooling would need and what would pin clients. In transaction pooling, it measures how many are
// needed. Its memory is bounded, whatever names and statements clients send. It does no I/O.
package readiness

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// Limits for one bucket.
const (
	// MaxApps is how many application names are listed. Further names share one entry.
	MaxApps = 100
	// MaxExamples is how many statements are listed for one finding of one application.
	MaxExamples = 5

	maxBucketExamples = 300 // beyond it, a finding gets only its first example
	maxPools          = 4096
	maxText           = 128 // characters of a name or statement
)

// Login identifies a client. Clients with equal logins could share connections.
type Login struct{ User, Database, App string }

// Need is whether a client would hold a connection in transaction pooling.
type Need uint8

// The values of Need.
const (
	Idle   Need = iota // the client would hold no connection
	Unsure             // it would hold one only if the procedures that it called cannot be read
	Busy               // it would hold one for a request or a transaction
	Pinned             // it would hold one for session state, or because its login cannot be pooled
)

// Cause is one occurrence of a Finding, such as a statement that would pin its
// client.
type Cause struct {
	Reason    string // one of a fixed set of reason names
	Object    string // a temporary table, procedure or option; may be empty
	Statement string // statement text without literals; may be empty
	Pins      bool
	// Episode, unless 0, identifies one occurrence of the cause, so that repeated reports of it count
	// once. For example, a transaction is idle again after each request, although the statement that
	// prevents its release has not run again.
	Episode uint32
}

// Recorder collects the observations of one bucket. The zero value is ready for concurrent
// use, and holds no memory until a client connects.
type Recorder struct {
	mu      sync.Mutex
	clients map[*Client]struct{}
	period  *period // nil until a client connects

	turns                map[*Client]uint32 // the serial number of each turn in progress
	lastTurn, lastClient uint32
}

// period holds the observations since the first client or the last Reset.
type period struct {
	since    time.Time
	total    usage
	apps     map[string]*app
	other    *app // shared entry for all applications beyond MaxApps
	pools    pools
	examples int
	levels   demandHistogram
	overhead overhead
	reuse    reuseCollector

	inspectedLevels demandHistogram // like levels, for programCollector.inspected
	processes       map[processKey]*process

	holders   holderAverage
	holdersAt time.Time // the time up to which holders has advanced
}

type gauge struct{ now, peak int }

// add changes the gauge by n, and reports whether it has reached a new peak.
func (g *gauge) add(n int) bool {
	g.now += n
	if g.now <= g.peak {
		return false
	}
	g.peak = g.now
	return true
}

type usage struct {
	connected, needed, neededAtMost, pinned gauge
	clients, pinnedClients, requests        int64
	peakAt                                  time.Time
	programs                                programCollector
}

// move updates the gauges when one client changes from one Need to another.
func (u *usage) move(from, to Need) {
	step := func(least Need) int { return oneIf(to >= least) - oneIf(from >= least) }
	if u.needed.add(step(Busy)) {
		u.peakAt = time.Now()
	}
	u.neededAtMost.add(step(Unsure))
	u.pinned.add(step(Pinned))
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

type app struct {
	usage
	findings map[string]*Finding
}

// Client is one client connection. Its methods do nothing on a nil Client. After Close it needs
// no connection, but can still record causes: a procedure may be read after its caller has left.
type Client struct {
	recorder *Recorder
	login    Login
	number   uint32 // identifies the client in the history

	// Guarded by the recorder's mu.
	period         *period
	app            *app
	pool           *gauge
	key            poolKeyHashes
	lastEpisode    uint32 // the last Cause.Episode that was counted in this period
	need           Need
	causes         []Cause  // the causes that currently apply
	countedReasons []string // reasons for which this client was already counted in this period
	wasPinned      bool
	closed         bool
	behavior
}

// ConnectFrom records a client that has logged in.
func (r *Recorder) ConnectFrom(l Login, o Origin) *Client {
	o.Driver.Name = clip(o.Driver.Name)
	o.Host = clip(o.Host)
	c := &Client{recorder: r, login: l, behavior: behavior{origin: o}}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.period == nil {
		r.clients, r.period = map[*Client]struct{}{}, newPeriod()
	}
	r.clients[c] = struct{}{}
	r.lastClient++
	c.number = r.lastClient
	c.join(r.period)
	return c
}

// Connected returns the number of observed clients that are connected.
func (r *Recorder) Connected() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.clients)
}

func newPeriod() *period {
	return &period{since: time.Now(), apps: map[string]*app{}, processes: map[processKey]*process{}}
}

// Reset discards all observations, and begins again with the clients that are connected.
func (r *Recorder) Reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.clients) == 0 {
		r.period = nil
		return
	}
	r.period = newPeriod()
	clear(r.turns)
	for c := range r.clients {
		need, causes := c.need, c.causes
		c.need = Idle
		c.causes = nil
		c.countedReasons = nil
		c.wasPinned = false
		c.join(r.period)
		c.set(need, causes)
	}
}

func (c *Client) join(p *period) {
	c.period = p
	c.app = p.app(clip(c.login.App))
	c.pool, c.key = p.pools.gaugeFor(c.login, c.origin.Host)
	c.lastEpisode = 0
	p.advanceHolders()
	for _, u := range c.usages() {
		u.clients++
		u.connected.add(1)
	}
	c.joinPrograms()
}

func (p *period) app(name string) *app {
	switch {
	case p.apps[name] != nil:
	case len(p.apps) < MaxApps:
		p.apps[name] = new(app)
	default:
		if p.other == nil {
			p.other = new(app)
		}
		return p.other
	}
	return p.apps[name]
}

func (c *Client) usages() [2]*usage { return [2]*usage{&c.period.total, &c.app.usage} }

// update runs f under the recorder's lock.
func (c *Client) update(f func()) {
	if c == nil {
		return
	}
	c.recorder.mu.Lock()
	defer c.recorder.mu.Unlock()
	f()
}

// Request counts a request. If runs is true, the request needs a connection until the next Set.
func (c *Client) Request(runs bool) {
	c.update(func() {
		for _, u := range c.usages() {
			u.requests++
		}
		if runs {
			c.beginRequest()
			c.move(max(c.need, Busy))
		}
		addToBin(&c.period.levels, c.period.total.needed.now, 1)
		addToBin(&c.period.inspectedLevels, c.period.total.programs.inspected.now, 1)
	})
}

// Answered records the cost of a request whose response has ended.
func (c *Client) Answered(cost Cost) {
	c.update(func() {
		c.period.overhead.count(cost)
		if cost.OwnHostName {
			c.period.count(c.app, Programs{HostNameClients: once(&c.ownHostName)})
		}
		if cost.Checkout {
			c.period.reuse.recordCheckout(c.key, cost.OwnHostName, time.Since(c.period.since))
		}
	})
}

// Queried records follow-up queries, which would save values or read session state back.
func (c *Client) Queried(n int) { c.update(func() { c.period.overhead.sum.Queries += int64(n) }) }

// Set records whether the client would now need a connection in transaction pooling, and why. It
// counts only the causes that were not in the previous call. Set keeps the slice, so the caller
// must not modify it.
func (c *Client) Set(need Need, causes []Cause) { c.update(func() { c.set(need, causes) }) }

func (c *Client) set(need Need, causes []Cause) {
	c.move(need)
	for _, cause := range causes {
		if !slices.Contains(c.causes, cause) {
			c.note(cause)
		}
	}
	c.causes = causes
}

func (c *Client) move(to Need) {
	if to == Pinned && !c.wasPinned {
		c.wasPinned = true
		for _, u := range c.usages() {
			u.pinnedClients++
		}
	}
	if c.closed {
		return
	}
	for _, u := range c.usages() {
		u.move(c.need, to)
	}
	c.pool.add(oneIf(to >= Busy) - oneIf(c.need >= Busy))
	if n := oneIf(to == Busy) - oneIf(c.need == Busy); n != 0 {
		c.period.overhead.addBusy(n)
	}
	c.need = to
	c.updateHolding()
}

// Note records a one-time cause.
func (c *Client) Note(cause Cause) { c.update(func() { c.note(cause) }) }

func (c *Client) note(cause Cause) {
	if cause.Episode != 0 {
		if cause.Episode == c.lastEpisode {
			return
		}
		c.lastEpisode = cause.Episode
	}
	f := c.app.findings[cause.Reason]
	if f == nil {
		if c.app.findings == nil {
			c.app.findings = map[string]*Finding{}
		}
		f = &Finding{Reason: cause.Reason, Pins: cause.Pins}
		c.app.findings[cause.Reason] = f
	}
	if !slices.Contains(c.countedReasons, cause.Reason) {
		c.countedReasons = append(c.countedReasons, cause.Reason)
		f.Clients++
	}
	if cause.Object != "" || cause.Statement != "" {
		c.period.addExample(f, clip(cause.Object), clip(cause.Statement))
	}
}

// addExample counts a statement among the examples of f. If the list is full, a new statement
// replaces the oldest example that was seen only once. Otherwise one-off statements with generated
// names could fill the list and keep a frequent statement out.
func (p *period) addExample(f *Finding, object, statement string) {
	rare := -1
	for i := range f.Examples {
		e := &f.Examples[i]
		if e.Object == object && e.Statement == statement {
			e.Count++
			return
		}
		if e.Count == 1 && rare < 0 {
			rare = i
		}
	}
	e := Example{Object: object, Statement: statement, Count: 1}
	switch {
	case len(f.Examples) == 0, len(f.Examples) < MaxExamples && p.examples < maxBucketExamples:
		f.Examples, p.examples = append(f.Examples, e), p.examples+1
	case rare >= 0:
		f.Examples = append(slices.Delete(f.Examples, rare, rare+1), e)
	}
}

// Close records the client's disconnect.
func (c *Client) Close() {
	c.update(func() {
		if c.closed {
			return
		}
		c.period.advanceHolders()
		c.period.holders.departed += c.holding.holders
		c.move(Idle)
		c.leavePrograms()
		for _, u := range c.usages() {
			u.connected.add(-1)
		}
		delete(c.recorder.clients, c)
		c.closed = true
	})
}

// clip returns a bounded copy of a client's text, which keeps no larger buffer alive.
func clip(s string) string {
	n := 0
	for i := range s {
		if n++; n > maxText {
			s = s[:i]
			break
		}
	}
	return strings.Clone(s)
}
