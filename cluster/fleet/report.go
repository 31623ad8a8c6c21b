package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// Health is the fleet's part of /health.
type Health struct {
	Ledger   string   `json:"ledger"`
	Error    string   `json:"ledger_error,omitempty"` // why the last call to the ledger failed
	Phase    string   `json:"phase"`                  // outside, inside, fencing
	ValidMS  int64    `json:"valid_for_ms"`
	Members  int      `json:"members"` // nodes that are alive according to gossip, including this one
	Problems []string `json:"problems,omitempty"`

	MissingWitnesses []string `json:"witnesses_missing,omitempty"` // see limits.View
}

// View returns the state of the node and its slots.
func (f *Fleet) View() limits.View { return f.names.withLocalIDs(f.currentView(nil)) }

// currentView returns the node's slots by bucket, for display. The slot protocol remembers removed
// buckets forever, so currentView filters them out. A removed bucket stays visible only while it has
// connections or waiting requests, here or on another node.
func (f *Fleet) currentView(others map[limits.Process]map[string]gossipedStatus) limits.View {
	used := func(s keeper.Status) bool { return s.Open+s.Waiting > 0 }
	v := f.slots.View()
	v.Buckets = slices.DeleteFunc(slices.Clone(v.Buckets), func(b limits.BucketView) bool {
		for _, buckets := range others {
			if used(buckets[b.Bucket].status) {
				return false
			}
		}
		return !f.names.configured(b.Bucket) && !used(keeper.StatusOf(b))
	})
	return v
}

// Health returns the fleet section of /health.
func (f *Fleet) Health() *Health {
	v := f.slots.View()
	return &Health{
		Ledger: v.Ledger, Error: f.slots.LedgerError(), Phase: v.Phase, ValidMS: v.ValidFor.Milliseconds(), Members: f.Members(), Problems: f.problems(),
		MissingWitnesses: v.MissingWitnesses,
	}
}

// Members returns the number of nodes that gossip considers alive, including this one. A previous process
// does not gossip, and counts the members that the serving process has reported.
func (f *Fleet) Members() int {
	if g := f.gossip.Load(); g != nil {
		return g.CountAlive()
	}
	return max(len(f.LiveNodes()), 1)
}

// FailedNodes returns the names of the nodes that have recently failed and not returned.
func (f *Fleet) FailedNodes() []string {
	if g := f.gossip.Load(); g != nil {
		return g.Missing()
	}
	return nil
}

// problems lists the fleet's problems for an operator.
func (f *Fleet) problems() []string {
	conflicts, failures := f.conflictsAndFailures()
	return slices.Compact(slices.Sorted(slices.Values(append(conflicts, failures...))))
}

// conflictsAndFailures separates the problems that come from the nodes' configurations from the others.
func (f *Fleet) conflictsAndFailures() (conflicts, failures []string) {
	v := f.slots.View()
	conflicts = slices.Clone(v.Conflicts)
	if v.NameTaken {
		conflicts = append(conflicts, fmt.Sprintf("another running process has the name %s: neither acts as a witness until one of them stops", f.self.Name()))
	}
	if cause := f.slots.LedgerError(); cause != "" {
		failures = append(failures, "ledger calls are failing: "+cause)
	}
	nonMembers := f.nonMembersProblem()
	if nonMembers != "" {
		conflicts = append(conflicts, nonMembers)
	}
	for _, p := range f.networkProblems(nonMembers != "") {
		if slices.Contains(conflictKinds, p.Kind) {
			conflicts = append(conflicts, p.Text)
		} else {
			failures = append(failures, p.Text)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(conflicts))), failures
}

var conflictKinds = []gossip.Kind{
	gossip.NameTaken, gossip.IDTaken, gossip.OtherProtocol, gossip.OtherWitnesses, gossip.OtherConfig, gossip.OtherKey, gossip.OtherCluster,
}

// Serving reports whether the node may have backend connections, or can expect to soon.
func (f *Fleet) Serving() bool {
	if f.standalone {
		return true // a standalone node's ledger is in its own memory
	}
	v := f.slots.View()
	if v.Phase == "inside" && v.Settled {
		return true
	}
	for _, b := range v.Buckets {
		if b.Entitled > 0 {
			return true
		}
	}
	return false
}

// Lapsed reports whether the node's slot timeout has expired. Other nodes may then have dropped it
// from the fleet. Lapsed reads the clock, so it is correct as soon as a frozen process resumes.
// Serving may be out of date at that moment.
func (f *Fleet) Lapsed() bool { return !f.standalone && f.slots.Lapsed() }

// Report describes the fleet, based on local state, gossip and a fresh ledger query.
type Report struct {
	View        limits.View    `json:"view"`
	Nodes       []NodeReport   `json:"nodes"`
	Buckets     []BucketReport `json:"buckets"`
	LedgerError string         `json:"ledger_error,omitempty"`
	Problems    []string       `json:"problems,omitempty"`
}

// NodeReport describes a node as gossip reports it.
type NodeReport struct {
	Node    string        `json:"node"`
	Process string        `json:"process"`
	State   string        `json:"state"`
	Addr    string        `json:"addr"`
	Version string        `json:"version"`
	Since   time.Duration `json:"since_ns"`
}

// BucketReport sums a bucket over all nodes. Ledger is -1 where the ledger did not respond.
type BucketReport struct {
	Bucket  string        `json:"bucket"`
	Limit   int           `json:"limit"`
	Owned   int           `json:"owned"`
	Ledger  int           `json:"ledger"`
	Open    int           `json:"open"`
	InUse   int           `json:"in_use"`
	Waiting int           `json:"waiting"`
	Nodes   []ShareReport `json:"nodes"`
}

// ShareReport is one node's share of a bucket.
type ShareReport struct {
	Node    string         `json:"node"`
	Process limits.Process `json:"process"`
	Self    bool           `json:"self,omitempty"`
	keeper.Status
	Ledger     int           `json:"ledger"`     // slots owned according to the ledger; -1 if it did not respond
	Difference int           `json:"difference"` // the node's count minus the ledger's
	Age        time.Duration `json:"age_ns"`     // age of the node's report
}

// Report queries the ledger, and returns the full state of the fleet.
func (f *Fleet) Report(ctx context.Context) *Report {
	others := f.gossipedStatuses()
	v := f.currentView(others)
	r := &Report{View: f.names.withLocalIDs(v), Problems: f.problems()}
	if g := f.gossip.Load(); g != nil {
		for _, m := range g.Members() {
			r.Nodes = append(r.Nodes, NodeReport{m.Name, m.ID, string(m.State), m.Addr, m.Info.Version, time.Since(m.Since)})
		}
	}
	held, err := f.queryLedgerSlots(ctx)
	if err != nil {
		r.LedgerError = err.Error()
	}
	for _, b := range v.Buckets {
		r.Buckets = append(r.Buckets, f.bucketReport(b, others, held))
	}
	return r
}

// Buckets returns each bucket's fleet-wide totals from gossip, without querying the ledger. It
// returns nil for a standalone node.
func (f *Fleet) Buckets() map[string]BucketReport {
	if f.standalone {
		return nil
	}
	out, others := map[string]BucketReport{}, f.gossipedStatuses()
	for _, b := range f.currentView(others).Buckets {
		out[f.names.id(b.Bucket)] = f.bucketReport(b, others, nil)
	}
	return out
}

// queryLedgerSlots queries the ledger for each process's slots. It returns nil if the query fails.
func (f *Fleet) queryLedgerSlots(ctx context.Context) (map[limits.Process]limits.Counts, error) {
	reply, err := f.ledger.Do(ctx, limits.List{})
	if err != nil {
		return nil, err
	}
	if reply.Status != limits.OK {
		return nil, fmt.Errorf("the ledger is %s", reply.Status)
	}
	held := map[limits.Process]limits.Counts{}
	for s, st := range reply.Sessions {
		p := s.Process()
		if held[p] == nil {
			held[p] = limits.Counts{}
		}
		for b, n := range st.Held {
			held[p][b] += n
		}
	}
	return held, nil
}

func (f *Fleet) bucketReport(b limits.BucketView, others map[limits.Process]map[string]gossipedStatus, held map[limits.Process]limits.Counts) BucketReport {
	out := BucketReport{Bucket: f.names.id(b.Bucket), Limit: b.Limit, Ledger: -1}
	add := func(p limits.Process, s keeper.Status, age time.Duration) {
		s.Waiting += s.Paused // to an operator, paused clients wait too
		sh := ShareReport{Node: p.Name(), Process: p, Self: p == f.self, Status: s, Ledger: -1, Age: age}
		if held != nil {
			sh.Ledger = held[p][b.Bucket]
			sh.Difference = s.Owned - sh.Ledger
		}
		out.Owned += s.Owned
		out.Open += s.Open
		out.InUse += s.InUse
		out.Waiting += s.Waiting
		out.Nodes = append(out.Nodes, sh)
	}
	add(f.self, f.ownStatus(b), 0)
	for p, m := range others {
		if h, ok := m[b.Bucket]; ok {
			add(p, h.status, h.age+time.Since(h.at))
		}
	}
	for p, c := range held {
		if _, known := others[p]; !known && p != f.self && c[b.Bucket] > 0 {
			add(p, keeper.Status{}, 0) // the process owns slots but has no gossiped status
		}
	}
	slices.SortFunc(out.Nodes, func(x, y ShareReport) int { return cmp.Compare(x.Node, y.Node) })
	if held != nil {
		out.Ledger = 0
		for _, c := range held {
			out.Ledger += c[b.Bucket]
		}
	}
	return out
}
