package node

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/vacate"
)

// attachVacating creates the vacate.Relay, which carries requests to close connections, and connects it to the node's
// sessions, buckets and fleet.
func attachVacating(n *Node) {
	n.vacating = vacate.New(fleet.NewVacateNetwork(n.fleet), func(t vacate.Target, ended <-chan struct{}) func() bool {
		return vacateBuckets(n.bucketList(), t, ended)
	}, n.log.Logger)
	n.fleet.HandlePublic(vacate.Topic, fleet.JSONHandler(n.vacating.Receive))
	n.sessions.Alone = func() bool { return n.fleet.Alone() && !n.fleet.Overlapping() }
	n.sessions.Vacate = func(id, database, login string, ended <-chan struct{}, reuse bool) {
		// The client's request runs even if a node has not confirmed. The vacate.Relay has logged the error.
		_ = vacateFleet(n, vacate.Target{Bucket: id, Database: database, Login: login, Reuse: reuse}, ended)
	}
}

// Vacate makes all nodes close their idle connections to a database on a bucket's server, or to
// every database if database is "". It returns an error unless all nodes confirm in time.
func (n *Node) Vacate(id, database string) error {
	return vacateFleet(n, vacate.Target{Bucket: id, Database: database}, nil)
}

// vacateFleet fills in the server's address, and announces t to all nodes.
func vacateFleet(n *Node, t vacate.Target, ended <-chan struct{}) error {
	n.mu.Lock()
	if rb := n.buckets[t.Bucket]; rb != nil {
		t.Address = rb.target.Address
	}
	n.mu.Unlock()
	if t.Address == "" {
		return nil
	}
	err := n.vacating.Vacate(t, ended)
	n.log.Debug("closed idle connections", "bucket", t.Bucket, "database", t.Database, "user", t.Login)
	return err
}

// everyServer is the address that stands for all buckets.
const everyServer = "*"

// vacateLocally closes this process's connections to a database on every server, for a pause.
func (n *Node) vacateLocally(database string) {
	vacateBuckets(n.bucketList(), vacate.Target{Address: everyServer, Database: database}, nil)()
}

// vacateBuckets implements vacate.Pool. It applies t to every bucket on t's server, because there may be several.
func vacateBuckets(all []*runningBucket, t vacate.Target, ended <-chan struct{}) (await func() bool) {
	here := t.Address
	if i := slices.IndexFunc(all, func(rb *runningBucket) bool { return rb.ID == t.Bucket }); i >= 0 {
		here = all[i].target.Address
	}
	closed, told, refused := make(chan struct{}, len(all)), 0, false
	for _, rb := range all {
		if a := rb.target.Address; t.Address != everyServer && !strings.EqualFold(a, here) && !strings.EqualFold(a, t.Address) {
			continue
		}
		if t.Login == "" {
			rb.pool.code.Vacate(cmp.Or(t.Database, storedcode.AnyDatabase))
		}
		if rb.Governor.Tell(bucket.Vacate{Database: t.Database, Login: t.Login, Until: ended, Reuse: t.Reuse, Done: func() { closed <- struct{}{} }}) == nil {
			told++
		} else {
			refused = true
		}
	}
	return func() bool {
		timeout := time.NewTimer(vacate.CloseTimeout)
		defer timeout.Stop()
		for range told {
			select {
			case <-closed:
			case <-timeout.C:
				return !refused
			}
		}
		return !refused
	}
}
