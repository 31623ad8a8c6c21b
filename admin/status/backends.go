package status

import (
	"cmp"
	"context"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/inspect"
)

// Values of the column "reason" in SHOW BACKENDS. The others are those of the column "why" in SHOW POOLING.
const (
	reasonIdle     = "idle in the pool"
	reasonOpening  = "being opened"
	reasonCleaning = "being reset or checked"
	reasonClosing  = "being closed"
	reasonOwnQuery = "used by Sluice"
	reasonRunning  = "running a request"
	reasonSession  = "session pooling"
)

// ReasonReserved is the reason of the idle connection that no client can get.
const ReasonReserved = "reserved for inspection"

func showBackends(ctx context.Context, n *Node, q Query) Table {
	t := NewTable("bucket", "spid:i", "state", "held_ms:i", "client:i", "phase", "in_transaction:b", "pins", "user", "database", "app", "address", "statement", "unread_ms:i", "idle_ms:i",
		"running_ms:i", "may_have_written:b", "host", "reason", "why_not_saved")
	type lease struct {
		client actor.ID
		spid   uint16
	}
	// A governor's snapshot may list only some of the connections in use. Note those buckets, and the
	// connections already listed, so that the rest can be found below.
	longer, listed := map[string]bool{}, map[lease]bool{}
	add := func(c session.Info, held int64, reason string) {
		listed[lease{c.ID, c.BackendPID}] = true
		var unread, idle, running, wrote any
		if c.Phase == "busy" {
			running = ms(c.For)
		}
		if c.InTx && c.Pooling != "" { // session pooling does not analyze requests
			wrote = c.TxWrote
		}
		if c.Wait.For == session.WaitReader {
			unread = ms(c.Wait.Time)
		}
		if c.Wait.For == session.WaitClient || c.Wait.Buffered {
			idle = ms(c.Wait.Time)
		}
		whyPinned := ""
		for _, p := range c.Pins {
			whyPinned = cmp.Or(whyPinned, whyNotSaved(&c, p))
		}
		t.Add(c.Bucket, c.BackendPID, "in use", held, uint64(c.ID), c.Phase, c.InTx, describePins(c.Pins), c.User, c.Database, c.App, c.Client, c.Statement,
			unread, idle, running, wrote, c.Host, reason, whyPinned)
	}
	for _, b := range n.bucketsNamed(q.Bucket) {
		if b.Gauges.Open.Load() == 0 {
			continue
		}
		i := n.inspect(ctx, b)
		for _, l := range i.Leases {
			c, isClient := n.Sessions.Look(l.Session) // with MARS a client may have several sessions
			c.ID = cmp.Or(c.ID, l.Session)
			c.Bucket = b.ID
			c.BackendPID = cmp.Or(l.SPID, c.BackendPID)
			reason := reasonOwnQuery
			if isClient {
				reason = holdingReason(n.Sessions.DoingOf(l.Session))
			}
			add(c, ms(l.Held), reason)
		}
		if i.Leased > len(i.Leases) {
			longer[b.ID] = true
			t.LeftOut += i.Leased - len(i.Leases)
		}
		addUnheldBackends(&t, b.ID, i)
	}
	if len(longer) == 0 || !q.needsFullScan() {
		return t
	}
	var rest []session.Info
	rest, t.LeftOut = n.find(q, session.ByAge, func(c session.Info) bool {
		return c.BackendPID != 0 && longer[c.Bucket] && !listed[lease{c.ID, c.BackendPID}]
	})
	for _, c := range rest {
		d := n.Sessions.DoingOf(c.ID)
		add(c, ms(d.Held), holdingReason(d))
	}
	return t
}

// addUnheldBackends adds the rows of SHOW BACKENDS for the open connections that are not in use.
func addUnheldBackends(t *Table, id string, i bucket.Info) {
	add := func(n int, state, reason string, p bucket.PoolInfo) {
		for range n {
			t.Add(id, nil, state, nil, nil, nil, nil, nil, p.User, p.Database, p.App, nil, nil, nil, nil, nil, nil, nil, reason, nil)
		}
	}
	for _, p := range idlePools(i) {
		if p.Reserved {
			add(1, "idle", ReasonReserved, p)
			p.Idle--
		}
		add(p.Idle, "idle", reasonIdle, p)
	}
	add(i.Dialing, "opening", reasonOpening, bucket.PoolInfo{})
	add(i.Cleaning, "cleaning", reasonCleaning, bucket.PoolInfo{})
	// Info.Closing omits the connections whose slots are promised to requests.
	add(i.Open-i.Leased-i.Idle-i.Dialing-i.Cleaning, "closing", reasonClosing, bucket.PoolInfo{})
}

// holdingReason returns why a client has a connection.
func holdingReason(d session.Doing) string {
	switch {
	case !d.Has: // the client is about to get the connection, or has just released it
		return reasonRunning
	case !d.Pool && d.NotPooled == "" && (d.Idle || d.ClientWait == 0):
		return reasonSession
	}
	why, _ := explainBackendUse(withoutTransactionPin(d), "", inspect.Status{}, remedy.Applied{})
	return why.text
}

// maxPageBackends limits the rows that a node sends to the status page for one bucket, beyond its governor's snapshot.
const maxPageBackends = 2000

// BucketBackends is one node's answer to a PageQuery with Buckets.
type BucketBackends struct {
	Backends Table `json:"backends"` // as in SHOW BACKENDS
	Whole    bool  `json:"whole"`    // no row is left out
}

// BackendsOf returns the node's connections to the given buckets.
func (n *Node) BackendsOf(ctx context.Context, buckets []string) BucketBackends {
	all := BucketBackends{Whole: true}
	for _, id := range buckets {
		t := showBackends(ctx, n, Query{Bucket: id, Rows: maxPageBackends, Limit: maxPageBackends})
		all.Backends.Columns = t.Columns
		all.Backends.Rows = append(all.Backends.Rows, t.Rows...)
		all.Whole = all.Whole && t.LeftOut == 0
	}
	return all
}
