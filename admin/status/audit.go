package status

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/sleep"
)

// An audit checks that a node's counts of slots, connections and sessions agree. A difference that
// persists is a bug. The audit repairs the two kinds that are safe to repair: sessions that have
// outlived their client, and the connections that such sessions have leaked. It never releases a
// leaked slot, because the bucket could then exceed its limit.

// Finding is a kind of inconsistency that an audit can detect.
type Finding int

// The values of Finding.
const (
	SlotWithoutConnection   Finding = iota // a connection is counted as open, but no such connection is known
	ConnectionWithoutSlot                  // a known connection that is not counted as open
	ConnectionWithoutClient                // a connection is leased to a session that does not exist
	ActorWithoutSocket                     // a session whose client has gone
	findings
)

var findingNames = [findings]string{"slot_without_connection", "connection_without_slot", "connection_without_client", "actor_without_socket"}

func (f Finding) String() string { return findingNames[f] }

// Findings counts the inconsistencies that audits have found, by kind. Each is counted once.
type Findings [findings]atomic.Uint64

// difference is one inconsistency.
type difference struct {
	what    Finding
	bucket  string
	session actor.ID // 0 if it does not concern a session
}

// auditSnapshots are snapshots of a node's components, taken at about the same time.
type auditSnapshots struct {
	buckets []bucket.Info
	lost    []session.Lost
	known   func(actor.ID) bool // reports whether the session exists
}

// differences returns each inconsistency in the snapshots, with the number of connections or sessions
// affected. Some are false alarms, because the node keeps running between one snapshot and the next.
func (a auditSnapshots) differences() map[difference]int {
	found := map[difference]int{}
	for _, b := range a.buckets {
		if b.Unaccounted > 0 {
			found[difference{what: SlotWithoutConnection, bucket: b.Bucket}] = b.Unaccounted
		} else if b.Unaccounted < 0 {
			found[difference{what: ConnectionWithoutSlot, bucket: b.Bucket}] = -b.Unaccounted
		}
		for _, l := range b.Leases {
			if !a.known(l.Session) {
				found[difference{ConnectionWithoutClient, b.Bucket, l.Session}]++
			}
		}
	}
	for _, l := range a.lost {
		found[difference{ActorWithoutSocket, l.Bucket, l.ID}] = 1
	}
	return found
}

// audit holds the state that is kept between audits.
type audit struct {
	last     map[difference]int
	reported map[difference]bool
}

// newPersistent returns the differences to report now: those that the previous audit found too, and
// that have not been reported yet. It marks them as reported, and saves this audit's differences for
// the next call.
func (a *audit) newPersistent(found map[difference]int) map[difference]int {
	fresh, told := map[difference]int{}, map[difference]bool{}
	for d, n := range found {
		n = min(n, a.last[d])
		if n == 0 {
			continue
		}
		if told[d] = true; !a.reported[d] {
			fresh[d] = n
		}
	}
	a.last, a.reported = found, told
	return fresh
}

const (
	auditInterval = time.Minute
	// lostAfter is how long a session may make no progress after its client has disconnected. The
	// audit then treats the session as leaked. A normal wait for a server ends sooner, unless the
	// configured timeouts are very long.
	lostAfter = 5 * time.Minute
)

// Audit runs periodic consistency checks until ctx ends.
func (n *Node) Audit(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(auditInterval)
	defer tick.Stop()
	var a audit
	for sleep.Until(ctx, tick.C) {
		governors := map[string]bucket.Ref{}
		now := auditSnapshots{known: func(id actor.ID) bool { _, ok := n.Sessions.Look(id); return ok }}
		for _, b := range n.Buckets() {
			governors[b.ID] = b.Governor
			if b.Gauges.Open.Load() > 0 {
				now.buckets = append(now.buckets, n.inspect(ctx, b))
			}
		}
		n.scanMu.Lock()
		now.lost = n.Sessions.Lost(lostAfter)
		n.scanMu.Unlock()
		for d, count := range a.newPersistent(now.differences()) {
			n.Findings[d.what].Add(uint64(count))
			log.Error("internal consistency check failed; please report this as a bug", "found", d.what.String(), "bucket", d.bucket, "count", count, "client", uint64(d.session))
		}
		for d := range a.reported {
			if d.what == ConnectionWithoutClient {
				_ = governors[d.bucket].Tell(bucket.Ended(d.session)) // on failure, the next audit retries
			}
		}
		for _, l := range now.lost {
			if !l.Holds { // the session has no backend that another client could need
				n.Sessions.Discard(l.ID)
			}
		}
	}
}
