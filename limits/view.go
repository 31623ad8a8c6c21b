package limits

import (
	"slices"
	"time"
)

// View is a snapshot of a node's state for operators. Durations are relative to the
// time of the snapshot.
type View struct {
	Session   Session       `json:"session"`
	Phase     string        `json:"phase"` // outside, inside, fencing, gone
	Epoch     string        `json:"epoch"`
	ValidFor  time.Duration `json:"valid_for_ns"`      // time until the node's slots expire
	Ledger    string        `json:"ledger"`            // open, recovering, unreachable, unknown
	HeardAgo  time.Duration `json:"ledger_heard_ns"`   // time since the ledger's last reply; -1 if there has been none
	Settled   bool          `json:"settled"`           // this session has been eligible for grants at least once
	Granting  bool          `json:"granting"`          // the ledger may grant this session slots
	Members   int           `json:"members"`           // number of sessions in the member list
	Sessions  []Session     `json:"sessions"`          // the member list
	Witnesses int           `json:"witnesses_heard"`   // witnesses that the session relies on and that responded within the slot timeout
	Quorum    int           `json:"witnesses_quorum"`  // number of witnesses in a majority
	Witness   bool          `json:"witness,omitempty"` // this node is a witness
	NameTaken bool          `json:"name_taken,omitempty"`
	Conflicts []string      `json:"conflicts,omitempty"`
	Buckets   []BucketView  `json:"buckets"`
	Lending   bool          `json:"-"` // a peer may be using slots that this node has lent

	// MissingWitnesses names the witnesses that do not respond. It is empty until the session has
	// not heard a majority for the slot timeout. The session then depends on the ledger alone.
	MissingWitnesses []string `json:"witnesses_missing,omitempty"`
}

// BucketView describes a node's slots in one bucket.
type BucketView struct {
	Bucket   string        `json:"bucket"`
	Limit    int           `json:"limit"` // the fleet-wide limit; 0 while unknown
	Owned    int           `json:"owned"`
	Lent     int           `json:"lent"`
	Borrowed int           `json:"borrowed"`
	Entitled int           `json:"entitled"` // connections that this node may have open
	Owes     int           `json:"owes"`     // slots to return to the ledger as they become free
	Open     int           `json:"open"`
	InUse    int           `json:"in_use"`
	Waiting  int           `json:"waiting"`
	Oldest   time.Duration `json:"oldest_wait_ns"`
	Spare    int           `json:"spare"`             // slots available for lending
	Tenants  int           `json:"tenants,omitempty"` // total weight of active tenants
	Keys     int           `json:"keys,omitempty"`    // number of pool keys in regular use
	Conflict bool          `json:"conflict,omitempty"`
	Kept     int           `json:"kept,omitempty"`       // slots in long use, or reserved for lookups
	Stalled  time.Duration `json:"stalled_ns,omitempty"` // wait since a connection was last released
	Reserve  ReserveState  `json:"reserve,omitempty"`
}

// View returns the node's state at the given time.
func (n *Node) View(now time.Duration) View {
	v := View{
		Session: n.session, Phase: n.phase.String(), Epoch: n.epoch.String(), ValidFor: max(n.rightExpiresAt()-now, 0), HeardAgo: -1,
		Settled: n.ledger.everEligible, Granting: n.ledger.canGrant(n), Members: len(n.members.sessions), Sessions: slices.Clone(n.members.sessions), Quorum: n.p.Quorum(), Witness: n.witness != nil, NameTaken: n.nameTaken,
		Conflicts: sorted(n.conflicts), Ledger: n.ledger.state(),
	}
	if n.ledger.lastReplyAt > 0 {
		v.HeardAgo = now - n.ledger.lastReplyAt
	}
	for w := range n.heartbeats.pins {
		if n.hasHeard(w, now) {
			v.Witnesses++
		}
	}
	v.MissingWitnesses = n.missingWitnesses(now)
	v.Lending = n.lentUntil() > 0 && n.lentUntil()-n.p.KeepAlive > now
	v.Buckets = slices.Grow(v.Buckets, len(n.names))
	for _, name := range n.names {
		b := n.buckets[name]
		v.Buckets = append(v.Buckets, n.bucketView(b))
		if b.conflict != "" {
			v.Conflicts = append(v.Conflicts, b.conflict)
		}
	}
	return v
}

func (n *Node) bucketView(b *bucketState) BucketView {
	return BucketView{
		Bucket: b.name, Limit: b.limit.Max, Owned: b.owned, Lent: b.loans.lentSlots(), Borrowed: b.loans.borrowed(), Entitled: max(b.entitled(), 0),
		Owes: max(b.recalled, b.surplus), Open: b.use.Open, InUse: b.use.InUse, Waiting: b.use.Waiting, Oldest: b.oldestWait(n.now),
		Spare: n.lendableSlots(b), Tenants: b.use.Tenants, Keys: b.use.Keys, Conflict: b.conflict != "",
		Kept: b.use.Kept, Stalled: b.stalledFor(n.now), Reserve: b.use.Reserve,
	}
}

// lendableSlots returns the number of slots that the node has beyond its fair share, and would give to a
// peer.
func (n *Node) lendableSlots(b *bucketState) int {
	if !n.mayLend() || b.use.Waiting > 0 && b.claimed >= b.need() {
		return 0
	}
	return max(b.available()-b.claimed-b.loans.requestedSlots(), 0)
}

// Bucket returns the state of the node's slots in one bucket.
func (n *Node) Bucket(name string) (BucketView, bool) {
	b := n.buckets[name]
	if b == nil {
		return BucketView{}, false
	}
	return n.bucketView(b), true
}

func (l *ledgerView) state() string {
	switch {
	case l.lost:
		return "unreachable"
	case l.lastReplyAt == 0:
		return "unknown"
	case l.open:
		return "open"
	}
	return "recovering"
}

// Sessions returns the sessions of this process that the ledger may still list, the
// current one first. Once the process's connections are closed and its loans have
// expired, they may be ended with [Leave].
func (n *Node) Sessions() []Session {
	out := []Session{n.session}
	for _, f := range n.former {
		out = append(out, f.session)
	}
	return out
}
