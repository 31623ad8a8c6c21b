package backend

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"sluice.internal/sluice.git/tds"
)

// EventKind identifies a symptom of a failover. Its text is a metric label.
type EventKind string

// Signs of a failover.
const (
	HostChanged    EventKind = "host_changed"    // a database is served at another of the target's addresses
	AddressChanged EventKind = "address_changed" // a host name no longer resolves to an IP address in use
	ServerChanged  EventKind = "server_changed"  // a server with another name answers at the same address
	RoleError      EventKind = "role_error"      // a server reports that it is not primary for a database
	Unresponsive   EventKind = "unresponsive"    // a server has stopped acknowledging packets
)

// Event reports a sign of a failover. Connections may have been retired with it.
type Event struct {
	Kind     EventKind
	Database string // "" if the event is about a whole server
	From, To string // addresses or server names; To may be unknown
}

const (
	// maxPlacements limits how many databases are tracked. maxTrackedServers does the same for servers
	// and host names. The names come from clients and servers, so the maps could otherwise grow
	// without bound.
	maxPlacements     = 32 << 10
	maxTrackedServers = 256
	// unreachableFor is how long a server stays last in the search order after it could not be reached.
	// Otherwise each search could begin with a connection timeout.
	unreachableFor = time.Minute
)

// Servers tracks which server is primary for each database of a target, and which connections
// lead to a server that no longer is. It does no I/O. A nil *Servers remembers nothing.
type Servers struct {
	notify func(Event)
	seed   maphash.Seed

	mu         sync.Mutex
	placements *simplelru.LRU[placementKey, *placement]
	latest     string                            // the configured address to which a database last moved
	current    string                            // the address to which a database last moved, even if it is an unlisted mirroring partner
	failedAt   *simplelru.LRU[string, time.Time] // time of the last failure, by address; zero if the server has not failed
	instances  *simplelru.LRU[instance, *cohort]
	names      *simplelru.LRU[string, *hostName]
}

// NewServers returns a Servers that calls notify for each event, on any goroutine. notify must
// not block.
func NewServers(notify func(Event)) *Servers {
	return &Servers{
		notify: notify, seed: maphash.MakeSeed(),
		placements: newLRU[placementKey, *placement](maxPlacements), failedAt: newLRU[string, time.Time](maxTrackedServers),
		instances: newLRU[instance, *cohort](maxTrackedServers), names: newLRU[string, *hostName](maxTrackedServers),
	}
}

// Current returns the address of the server that has last become primary for a database, or the
// configured one before the first login.
func (t *Target) Current() string {
	s := t.Servers
	if s == nil {
		return t.Address
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.current, t.Address)
}

func newLRU[K comparable, V any](size int) *simplelru.LRU[K, V] {
	l, _ := simplelru.NewLRU[K, V](size, nil) // fails only for a size below 1
	return l
}

// getOrAdd returns the value of a key, which is a new zero value if there was none.
func getOrAdd[K comparable, V any](l *simplelru.LRU[K, *V], k K) *V {
	v, ok := l.Get(k)
	if !ok {
		v = new(V)
		l.Add(k, v)
	}
	return v
}

func (s *Servers) emit(events ...Event) {
	if s == nil || s.notify == nil {
		return
	}
	for _, e := range events {
		s.notify(e)
	}
}

// cohort is a set of connections that are retired together. Connections opened
// after the retirement join a new cohort.
type cohort struct {
	retired atomic.Bool
	expires time.Time // when the cohort retires automatically; zero means never
}

func (c *cohort) retire() {
	if c != nil {
		c.retired.Store(true)
	}
}

func (c *cohort) isRetired() bool {
	return c != nil && (c.retired.Load() || !c.expires.IsZero() && !time.Now().Before(c.expires))
}

// origin records which server and database a connection was opened for, so that a failover can
// retire the connection.
type origin struct {
	servers  *Servers
	instance instance
	key      placementKey
	// The cohorts with which the connection is retired: those of its database, its server instance, and the IP address
	// that its host name resolved to.
	database, server, ip *cohort
}

// Retired reports whether the connection must be closed after its current use. That is so if its
// server is no longer primary or has stopped responding, or if its credential is about to expire.
func (c *Conn) Retired() bool {
	o := &c.origin
	replaced := o.database.isRetired() || o.server.isRetired() || o.ip.isRetired()
	return replaced || c.closer != nil && c.closer.entry.Silent() || c.expiresSoon()
}

// instance identifies a server by the address at which it was reached and the name that it reported.
type instance struct{ address, name string }

// placementKey identifies a database, or its read-only replica, which can fail
// over independently of others.
type placementKey struct {
	database string
	user     string // set only if the login names no database, since each user has their own default
	readOnly bool
}

func placementOf(database, user string, readOnly bool) placementKey {
	if database != "" {
		user = ""
	}
	return placementKey{strings.ToLower(database), strings.ToLower(user), readOnly}
}

// placement is where a database was last found.
type placement struct {
	instance
	partner string // address of the mirroring partner that the instance announced
	// skipped is the address that refused a login that could not be repeated (see Search.Skip).
	// Searches begin at the next address until one succeeds.
	skipped string
	cohort  *cohort // the database's current connections; nil until the next login
	// onEveryServer means that every server has this database, as with master. Its
	// logins go to the address in Servers.latest.
	onEveryServer  bool
	users          uint64    // a Bloom filter of the users that have logged in
	noPrimarySince time.Time // when logins began to find no primary
	readOnlyAt     time.Time // when a search last found that no server can write to the database
	// primary is the address at which the database was last writable, or "" if it has
	// since been found read-only there.
	primary  string
	demotion demotion
}

func (s *Servers) userBit(l *tds.Login7) uint64 {
	return 1 << (maphash.String(s.seed, strings.ToLower(l.UserName)) % 64)
}

// loginPlan lists the servers at which to try a login.
type loginPlan struct {
	addresses       []string // server addresses, in the order in which to try them
	expectedAddress string   // the address at which the login is expected to succeed
	primary         string   // where the database was last writable; see placement.primary
	succeededBefore bool     // the login has succeeded before
	wasWritable     bool     // the database was writable at its last login
	onEveryServer   bool     // every server has the database
	readOnly        bool     // a recent search has found no server that can write to the database
}

func (s *Servers) plan(t *Target, l *tds.Login7, now time.Time) loginPlan {
	configured := t.Addresses()
	if s == nil {
		return loginPlan{addresses: configured, expectedAddress: t.Address}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok := s.placements.Get(placementOf(l.Database, l.UserName, l.ReadOnly()))
	if !ok {
		p = &placement{}
	}
	r := loginPlan{expectedAddress: cmp.Or(s.latest, t.Address), primary: p.primary, succeededBefore: p.users&s.userBit(l) != 0}
	r.wasWritable, r.readOnly = p.address != "" && p.readOnlyAt.IsZero(), now.Sub(p.readOnlyAt) < readOnlyGrace && p.cohort != nil && !p.cohort.isRetired()
	r.onEveryServer = p.onEveryServer || strings.EqualFold(l.Database, NeutralDatabase)
	if !p.onEveryServer {
		r.expectedAddress = cmp.Or(p.address, r.expectedAddress)
	}
	var unreachable []string
	for _, address := range slices.Concat([]string{r.expectedAddress}, configured, []string{p.partner}) {
		same := func(a string) bool { return strings.EqualFold(a, address) }
		switch {
		case address == "" || slices.ContainsFunc(r.addresses, same) || slices.ContainsFunc(unreachable, same):
		case s.isUnreachable(address, now):
			unreachable = append(unreachable, address)
		default:
			r.addresses = append(r.addresses, address)
		}
	}
	// The server that failed most recently is tried last, so one that hangs cannot hide the others.
	slices.SortStableFunc(unreachable, func(a, b string) int {
		x, _ := s.failedAt.Peek(a)
		y, _ := s.failedAt.Peek(b)
		return x.Compare(y)
	})
	r.addresses = append(r.addresses, unreachable...)
	if i := slices.Index(r.addresses, p.skipped); i >= 0 {
		r.addresses = slices.Concat(r.addresses[i+1:], r.addresses[:i+1])
	}
	return r
}

func (s *Servers) isUnreachable(address string, now time.Time) bool {
	at, _ := s.failedAt.Peek(address)
	return now.Sub(at) < unreachableFor
}

// recordAttempt records whether a server could be reached.
func (s *Servers) recordAttempt(address string, reached bool, now time.Time) {
	if s == nil {
		return
	}
	if reached {
		now = time.Time{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failedAt.Add(address, now)
}

// anyReachable reports whether some server, of any database, may be reachable.
func (s *Servers) anyReachable(now time.Time) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.failedAt.Keys(), func(a string) bool { return !s.isUnreachable(a, now) })
}

// recordNoPrimary records that a login has found no primary, and returns how long the database has had none.
func (s *Servers) recordNoPrimary(l *tds.Login7, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := getOrAdd(s.placements, placementOf(l.Database, l.UserName, l.ReadOnly()))
	if p.noPrimarySince.IsZero() {
		p.noPrimarySince = now
	}
	return now.Sub(p.noPrimarySince)
}

// clearNoPrimary undoes recordNoPrimary, so that a denied login does not use up the grace periods of a later failover.
func (s *Servers) clearNoPrimary(l *tds.Login7) {
	s.mu.Lock()
	defer s.mu.Unlock()
	getOrAdd(s.placements, placementOf(l.Database, l.UserName, l.ReadOnly())).noPrimarySince = time.Time{}
}

func (s *Servers) skip(l *tds.Login7, address string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	getOrAdd(s.placements, placementOf(l.Database, l.UserName, l.ReadOnly())).skipped = address
}

// databaseAccess describes whether a login found its database writable.
type databaseAccess int

const (
	accessUnknown databaseAccess = iota
	accessWritable
	accessReadOnly            // read-only on every server that accepts the login
	accessReadOnlyPrimaryDown // like accessReadOnly, but the database's last primary did not accept the login
)

// recordPrimary records the server that accepted a login, and retires the database's connections to other
// servers. ip is the address that the host name resolved to, or "" if DNS is not to be watched.
func (s *Servers) recordPrimary(t *Target, l *tds.Login7, address, ip string, a *Answer, can databaseAccess, now time.Time) origin {
	if s == nil {
		return origin{}
	}
	var events []Event
	defer func() { s.emit(events...) }()
	s.mu.Lock()
	defer s.mu.Unlock()
	key, at := placementOf(l.Database, l.UserName, l.ReadOnly()), instance{address, a.serverName()}
	p := getOrAdd(s.placements, key)
	p.onEveryServer = strings.EqualFold(a.Database, NeutralDatabase)
	// Read-only routing may spread logins over several replicas, so a new server does not mean a failover.
	if !key.readOnly {
		events = s.retireAfterMove(p, at, a.Database)
		if p.address != address && (!p.onEveryServer || s.current == "") {
			s.current = address
		}
		if !p.onEveryServer && p.address != address && slices.Contains(t.Addresses(), address) {
			s.latest = address
		}
	}
	p.instance = at
	p.partner = partnerAddress(a.Partner)
	p.skipped = ""
	p.noPrimarySince = time.Time{}
	p.users |= s.userBit(l)
	switch can {
	case accessWritable:
		p.readOnlyAt, p.primary = time.Time{}, address
	case accessReadOnly:
		p.readOnlyAt, p.primary = now, ""
	case accessReadOnlyPrimaryDown:
		p.readOnlyAt = now
	}
	if p.partner != "" && !s.failedAt.Contains(p.partner) {
		s.failedAt.Add(p.partner, time.Time{})
	}
	if p.cohort == nil || p.cohort.isRetired() {
		p.cohort = new(cohort)
		if p.primary != "" && !p.readOnlyAt.IsZero() {
			p.cohort.expires = p.readOnlyAt.Add(primarySearchInterval)
		}
	}
	return origin{s, at, key, p.cohort, getOrAdd(s.instances, at), s.ipCohort(hostOf(address), ip, now)}
}

// retireAfterMove compares the server that has just accepted a login with p, the database's
// previous location. If the address has changed, it retires the database's connections. It returns
// the failover events to report.
func (s *Servers) retireAfterMove(p *placement, to instance, database string) (events []Event) {
	switch {
	case p.address == "":
	case p.address != to.address:
		p.retire()
		events = append(events, Event{HostChanged, database, p.address, to.address})
	case p.name != to.name && p.name != "" && to.name != "":
		events = append(events, Event{ServerChanged, database, p.name, to.name})
	}
	// If one server reported "not primary" and another now answers at the same address, retire all
	// connections to the first. A new name alone would prove nothing, because a load balancer may have
	// several servers.
	if old := p.demotion.instance; old.address != "" && old != to {
		if c, ok := s.instances.Peek(old); ok && old.address == to.address {
			c.retire()
			s.instances.Remove(old)
		}
		p.demotion.resetAfterFailover()
	}
	return events
}

func (p *placement) retire() {
	p.cohort.retire()
	p.cohort = nil
}
