package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// State is a member's state as seen from this process. memberlist does not expose
// suspicion, so a suspected member counts as alive until it is declared failed.
type State string

// Member states. A failed member may be alive but partitioned.
const (
	Alive  State = "alive"
	Left   State = "left"
	Failed State = "failed"
)

// Member is one process of the cluster.
type Member struct {
	ID, Name string
	Self     bool
	State    State
	// Addr is the gossip host:port. In Info.PeerAddr, a missing host has been filled in.
	Addr   string
	Info   Info
	Joined time.Time // when this process discovered the member
	Since  time.Time // when the member's state last changed
}

// goneRetention is how long a member that left or failed stays listed, with its values.
// lostRetryTime is how long a failed member's address is retried, to heal partitions. maxLost
// limits the number of such addresses, and of missing names. missingRetention is how long a name
// is listed as missing after its member failed.
const (
	missingRetention = 15 * time.Minute
	goneRetention    = time.Minute
	lostRetryTime    = 24 * time.Hour
	maxLost          = 128
)

// members is a copy of memberlist's list. The original cannot be read safely while it
// changes, and does not show which members left.
type members struct {
	mu   sync.Mutex
	self Member
	byID map[string]*Member
	// departures records the members that announced their departure. memberlist's own
	// notification may arrive before or after that.
	departures  map[string]time.Time
	failedAddrs map[string]time.Time // addresses of failed members
	// missing maps a failed member's name to the time of failure, until a member has that name again.
	missing map[string]time.Time
	live    atomic.Int32 // number of live members, including this one
}

func newMembers(self Member) *members {
	t := &members{self: self, byID: map[string]*Member{}, departures: map[string]time.Time{}, failedAddrs: map[string]time.Time{}, missing: map[string]time.Time{}}
	t.live.Store(1)
	return t
}

// setState changes a member's state. The caller must hold t.mu.
func (t *members) setState(m *Member, s State, now time.Time) {
	if s == Alive {
		t.live.Add(1)
	} else if m.State == Alive {
		t.live.Add(-1)
	}
	m.State, m.Since = s, now
	switch {
	case s != Failed:
		delete(t.missing, m.Name)
	case len(t.missing) < maxLost && !t.hasAlive(m.Name):
		t.missing[m.Name] = now
	}
}

// hasAlive reports whether a live member has the name. It requires t.mu.
func (t *members) hasAlive(name string) bool {
	for _, m := range t.byID {
		if m.Name == name && m.State == Alive {
			return true
		}
	}
	return name == t.self.Name
}

func (t *members) missingNames() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.missing))
}

func nodeAddr(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}

// markAlive records a live member, and reports whether it was not alive before. Like
// markFailed, it runs under memberlist's lock.
func (t *members) markAlive(n *memberlist.Node, m meta, now time.Time) (fresh bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n.Name == t.self.ID {
		return false
	}
	e := t.byID[n.Name]
	if e == nil {
		e = &Member{ID: n.Name, Joined: now}
		t.byID[n.Name] = e
	}
	e.Name = m.name
	e.Addr = nodeAddr(n)
	e.Info = m.info
	e.Info.PeerAddr = withHost(m.info.PeerAddr, n.Addr)
	delete(t.failedAddrs, e.Addr)
	state := Alive
	if _, said := t.departures[n.Name]; said {
		state = Left
	}
	if e.State != state {
		fresh = state == Alive
		t.setState(e, state, now)
	}
	return fresh
}

// markFailed records that memberlist considers a member dead or departed.
func (t *members) markFailed(n *memberlist.Node, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.byID[n.Name]
	if e == nil || e.State != Alive {
		return
	}
	t.setState(e, Failed, now)
	if len(t.failedAddrs) < maxLost {
		t.failedAddrs[e.Addr] = now
	}
}

// markDeparted records a member's announced departure.
func (t *members) markDeparted(id string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id == t.self.ID {
		return
	}
	t.departures[id] = now
	if e := t.byID[id]; e != nil && e.State != Left {
		t.setState(e, Left, now)
		delete(t.failedAddrs, e.Addr)
	}
}

// sweep forgets members that left or failed more than goneRetention ago, and returns their
// IDs.
func (t *members) sweep(now time.Time) (gone []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, e := range t.byID {
		if e.State != Alive && now.Sub(e.Since) >= goneRetention {
			delete(t.byID, id)
			gone = append(gone, id)
		}
	}
	maps.DeleteFunc(t.departures, func(id string, at time.Time) bool { return t.byID[id] == nil && now.Sub(at) >= goneRetention })
	maps.DeleteFunc(t.failedAddrs, func(_ string, at time.Time) bool { return now.Sub(at) >= lostRetryTime })
	maps.DeleteFunc(t.missing, func(_ string, at time.Time) bool { return now.Sub(at) >= missingRetention })
	return gone
}

// list returns copies of all members: this one first, then the others sorted by ID.
func (t *members) list() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]Member, 1, 1+len(t.byID))
	all[0] = t.self
	for _, e := range t.byID {
		all = append(all, *e)
	}
	slices.SortFunc(all[1:], func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return all
}

func (t *members) get(id string) (Member, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id == t.self.ID {
		return t.self, true
	}
	if e := t.byID[id]; e != nil {
		return *e, true
	}
	return Member{}, false
}

func (t *members) known(id string) bool {
	_, ok := t.get(id)
	return ok
}

// lostAddrs returns the addresses of failed members.
func (t *members) lostAddrs() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.failedAddrs))
}

// liveAddrs returns the addresses of the live members and our own.
func (t *members) liveAddrs() map[string]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := map[string]bool{t.self.Addr: true}
	for _, e := range t.byID {
		if e.State == Alive {
			all[e.Addr] = true
		}
	}
	return all
}

// setOwnAddr records the address that this member advertises.
func (t *members) setOwnAddr(addr *net.TCPAddr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.self.Addr = addr.String()
	t.self.Info.PeerAddr = withHost(t.self.Info.PeerAddr, addr.IP)
}

// withHost replaces an empty or wildcard host in addr with ip.
func withHost(addr string, ip net.IP) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if h := net.ParseIP(host); host == "" || h != nil && h.IsUnspecified() {
		return net.JoinHostPort(ip.String(), port)
	}
	return addr
}

// differingSettings compares two space-separated lists of key=value pairs. It returns the pairs
// whose values differ: a has theirs, and b has ours. A key that is in only one list is ignored,
// because versions may know different keys.
func differingSettings(theirs, ours string) (a, b string) {
	var as, bs []string
	mine := strings.Fields(ours)
	for _, t := range strings.Fields(theirs) {
		key, _, _ := strings.Cut(t, "=")
		i := slices.IndexFunc(mine, func(m string) bool { return strings.HasPrefix(m, key+"=") })
		if i >= 0 && mine[i] != t {
			as, bs = append(as, t), append(bs, mine[i])
		}
	}
	return strings.Join(as, " "), strings.Join(bs, " ")
}

// findMemberProblems returns the problems evident from a member list: duplicate names, and
// settings that differ from this node's.
func findMemberProblems(all []Member, checkVersion func(string) error, predecessor time.Duration, now time.Time) (found []Problem) {
	self := all[0]
	add := func(k Kind, subject string, text string) {
		found = append(found, Problem{Kind: k, Subject: subject, Text: text})
	}
	byName := map[string][]Member{}
	for _, m := range all {
		if m.State != Alive {
			continue
		}
		byName[m.Name] = append(byName[m.Name], m)
		if m.Self {
			continue
		}
		if checkVersion != nil {
			if err := checkVersion(m.Info.Version); err != nil {
				add(OldVersion, m.ID, sanitize(m.Name)+" "+err.Error())
			}
		}
		if m.Info.Witnesses != self.Info.Witnesses {
			add(OtherWitnesses, m.ID, sanitize(m.ID)+" is configured with different witnesses than this node")
		}
		if m.Info.Config != self.Info.Config {
			add(OtherConfig, m.ID, sanitize(m.ID)+" has a different configuration than this node")
		}
		if a, b := differingSettings(m.Info.Settings, self.Info.Settings); a != "" {
			add(OtherConfig, m.ID, fmt.Sprintf("%s is configured with %s, and this node with %s", sanitize(m.ID), sanitize(a), sanitize(b)))
		}
	}
	for name, ms := range byName {
		if len(ms) < 2 {
			continue
		}
		// A restarted process is listed together with its predecessor until the predecessor
		// is declared dead. If both have the same address, it cannot be a real duplicate.
		slices.SortFunc(ms, func(a, b Member) int { return cmp.Or(a.Since.Compare(b.Since), strings.Compare(a.ID, b.ID)) })
		second := ms[1]
		if now.Sub(second.Since) < predecessor || ms[0].Addr == second.Addr {
			continue
		}
		add(NameTaken, sanitize(name), "name "+sanitize(name)+" is used by "+sanitize(ms[0].ID)+" at "+ms[0].Addr+" and by "+sanitize(second.ID)+" at "+second.Addr)
	}
	slices.SortFunc(found, func(a, b Problem) int { return strings.Compare(string(a.Kind)+a.Subject, string(b.Kind)+b.Subject) })
	return found
}
