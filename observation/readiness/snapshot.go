package readiness

import (
	"cmp"
	"slices"
	"time"
)

// Snapshot holds the observations of one bucket. Nodes exchange it as JSON.
type Snapshot struct {
	Since time.Time `json:"since,omitzero"` // zero: no client was observed
	Usage
	// NeededP99 is how many connections would have served 99% of the requests without a wait. One
	// stall of the server raises Needed, but not NeededP99.
	NeededP99 int `json:"needed_p99"`
	// IdleHolders is the highest one-minute average of the clients whose pin or transaction would keep a connection
	// between requests, even with inspection. A node before report.PartVersion 7 sends none.
	IdleHolders int `json:"idle_holders"`

	Pools    Pools    `json:"pools"`
	Overhead Overhead `json:"overhead"`
	Reuse    Reuse    `json:"reuse,omitzero"`
	Programs Programs `json:"programs,omitzero"`
	Apps     []App    `json:"applications,omitempty"`
}

// Usage describes the clients of a bucket or an application. In observe mode each client uses one
// connection.
type Usage struct {
	Connections     int `json:"connections"`
	PeakConnections int `json:"peak_connections"`
	// Needed is the largest number of connections that transaction pooling would have used at
	// the same time, without the Overhead.
	Needed int `json:"needed"`
	// NeededAtMost is the value that Needed would have if every procedure that was not
	// analyzed pins its callers.
	NeededAtMost int       `json:"needed_at_most"`
	NeededAt     time.Time `json:"needed_at,omitzero"`

	Clients       int64 `json:"clients"`
	PinnedClients int64 `json:"pinned_clients"` // clients that were ever pinned
	PeakPinned    int   `json:"peak_pinned"`
	Requests      int64 `json:"requests"`
}

// Pools describes the groups of clients with the same login, database and application.
type Pools struct {
	Logins    int `json:"logins"`
	Databases int `json:"databases"` // a database counts once for each login that uses it
	// Connections is the sum of the groups' peaks: with that many, no connection has to be
	// closed to make room for another group.
	Connections int  `json:"connections"`
	Truncated   bool `json:"truncated,omitempty"` // the figures are lower bounds
}

// App describes the clients with one application name.
type App struct {
	Name  string `json:"name"`
	Other bool   `json:"other,omitempty"` // all applications beyond MaxApps; Name is empty
	Usage
	Programs Programs  `json:"programs,omitzero"`
	Findings []Finding `json:"findings,omitempty"`
}

// Finding is something that pins clients or needs attention in transaction pooling.
type Finding struct {
	Reason   string    `json:"reason"`
	Pins     bool      `json:"pins"`
	Clients  int64     `json:"clients"`
	Examples []Example `json:"examples,omitempty"`
	Remedy   string    `json:"remedy,omitempty"` // advice, filled in when the report is built
}

// Example is a statement that caused a finding.
type Example struct {
	Object    string `json:"object,omitempty"`
	Statement string `json:"statement,omitempty"`
	Count     int64  `json:"count"`
}

// Reasons for findings that do not pin a client. All other findings use a pin reason, or
// the reason why a login cannot be pooled.
const (
	ReasonUnread          = "unread_procedure" // no login was available to read the procedure
	ReasonSavedTables     = "saved_tables"
	ReasonTableCheck      = "table_self_check" // Cause.Object says how the self-check for saved tables has ended
	ReasonHostName        = "host_name"
	ReasonSPIDReturned    = "spid_returned"
	ReasonEarlierValue    = "earlier_batch"       // @@ERROR or @@ROWCOUNT of the previous request
	ReasonIdleTransaction = "idle_in_transaction" // Cause.Object says why the transaction cannot be released
)

// Reasons for findings about requests that transaction pooling would refuse. Each is the name of that error.
const (
	ReasonSessionList = "session_list"
	ReasonSPIDAlias   = "spid_alias"
	ReasonValueLost   = "value_lost"
)

// ReasonUnreadResults is the finding for error 50028. Every pooling mode refuses such requests, so no route helps.
const ReasonUnreadResults = "unread_results"

// Refuses reports whether a finding's reason is one of those that session pooling avoids.
func Refuses(reason string) bool {
	return reason == ReasonSessionList || reason == ReasonSPIDAlias || reason == ReasonValueLost
}

// Snapshot returns a copy of the observations.
func (r *Recorder) Snapshot() Snapshot {
	s := r.copy()
	s.sort()
	return s
}

func (r *Recorder) copy() Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.period
	if p == nil {
		return Snapshot{}
	}
	s := Snapshot{Since: p.since, Usage: p.total.snapshot(), NeededP99: p.levels.p99(p.total.requests), Pools: p.pools.snapshot(), Overhead: p.overhead.snapshot()}
	s.Reuse = p.reuse.snapshot(time.Since(p.since))
	s.Programs = p.total.programsSnapshot()
	s.Programs.InspectionSavesP99 = s.NeededP99 - p.inspectedLevels.p99(p.total.requests)
	p.advanceHolders()
	s.IdleHolders = p.holders.lasting()
	for name, a := range p.apps {
		s.Apps = append(s.Apps, a.snapshot(name, false))
	}
	if p.other != nil {
		s.Apps = append(s.Apps, p.other.snapshot("", true))
	}
	return s
}

func (u *usage) snapshot() Usage {
	return Usage{
		Connections: u.connected.now, PeakConnections: u.connected.peak, Needed: u.needed.peak, NeededAtMost: u.neededAtMost.peak, NeededAt: u.peakAt,
		Clients: u.clients, PinnedClients: u.pinnedClients, PeakPinned: u.pinned.peak, Requests: u.requests,
	}
}

func (a *app) snapshot(name string, other bool) App {
	s := App{Name: name, Other: other, Usage: a.usage.snapshot(), Programs: a.programsSnapshot()}
	for _, f := range a.findings {
		copied := *f
		copied.Examples = slices.Clone(f.Examples)
		s.Findings = append(s.Findings, copied)
	}
	return s
}

// sort puts the most important entries first.
func (s *Snapshot) sort() {
	slices.SortFunc(s.Apps, func(a, b App) int {
		return cmp.Or(b.NeededAtMost-a.NeededAtMost, b.PeakConnections-a.PeakConnections, cmp.Compare(a.Name, b.Name), oneIf(a.Other)-oneIf(b.Other))
	})
	s.Programs.sortDrivers()
	for _, a := range s.Apps {
		a.Programs.sortDrivers()
		slices.SortFunc(a.Findings, func(a, b Finding) int {
			return cmp.Or(oneIf(b.Pins)-oneIf(a.Pins), cmp.Compare(b.Clients, a.Clients), cmp.Compare(a.Reason, b.Reason))
		})
		for i := range a.Findings {
			f := &a.Findings[i]
			slices.SortStableFunc(f.Examples, func(a, b Example) int { return cmp.Compare(b.Count, a.Count) })
			f.Examples = f.Examples[:min(len(f.Examples), MaxExamples)]
		}
	}
}

// Add merges another node's snapshot of the same bucket into s, and may keep its slices. Peaks are
// added, which gives an upper bound: the nodes may have reached them at different times.
func (s *Snapshot) Add(o Snapshot) {
	if s.Since.IsZero() || !o.Since.IsZero() && o.Since.Before(s.Since) {
		s.Since = o.Since
	}
	s.add(o.Usage)
	s.NeededP99 += o.NeededP99
	s.IdleHolders += o.IdleHolders
	s.Overhead.add(o.Overhead)
	s.Reuse.add(o.Reuse)
	s.Programs.add(o.Programs)
	s.Pools = Pools{
		Logins: max(s.Pools.Logins, o.Pools.Logins), Databases: max(s.Pools.Databases, o.Pools.Databases),
		Connections: s.Pools.Connections + o.Pools.Connections, Truncated: s.Pools.Truncated || o.Pools.Truncated,
	}
	for _, a := range o.Apps {
		same := func(have App) bool { return have.Name == a.Name && have.Other == a.Other }
		if len(s.Apps) > MaxApps && !slices.ContainsFunc(s.Apps, same) {
			a.Name, a.Other = "", true
		}
		if i := slices.IndexFunc(s.Apps, same); i >= 0 {
			s.Apps[i].merge(a)
		} else {
			s.Apps = append(s.Apps, a)
		}
	}
	s.sort()
}

func (u *Usage) add(o Usage) {
	if u.NeededAt.IsZero() || o.Needed > u.Needed {
		u.NeededAt = o.NeededAt
	}
	u.Connections += o.Connections
	u.PeakConnections += o.PeakConnections
	u.Needed += o.Needed
	u.NeededAtMost += o.NeededAtMost
	u.Clients += o.Clients
	u.PinnedClients += o.PinnedClients
	u.PeakPinned += o.PeakPinned
	u.Requests += o.Requests
}

func (a *App) merge(o App) {
	a.add(o.Usage)
	a.Programs.add(o.Programs)
	for _, f := range o.Findings {
		i := slices.IndexFunc(a.Findings, func(have Finding) bool { return have.Reason == f.Reason })
		if i < 0 {
			a.Findings = append(a.Findings, f)
			continue
		}
		sum := &a.Findings[i]
		sum.Clients += f.Clients
		for _, e := range f.Examples {
			if k := slices.IndexFunc(sum.Examples, func(have Example) bool { return have.Object == e.Object && have.Statement == e.Statement }); k >= 0 {
				sum.Examples[k].Count += e.Count
			} else {
				sum.Examples = append(sum.Examples, e)
			}
		}
	}
}
