package node

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/cmd/node/internal/cluster/fleet"
	"sluice.internal/sluice.git/internal/pooling/storedcode"
)

// vacateTimeout bounds the wait for this node's connections to be closed.
const vacateTimeout = 2 * time.Second

// Vacate makes all nodes close their idle connections to a database on a bucket's server, or to
// every database if database is "". It returns when the connections are closed, or after a
// timeout.
func (n *Node) Vacate(id, database string) { vacateFleet(n, id, fleet.Vacancy{Database: database}) }

// vacateFleet is Vacate for a database or a login. It fills in the server's address.
func vacateFleet(n *Node, id string, v fleet.Vacancy) {
	n.mu.Lock()
	rb := n.buckets[id]
	n.mu.Unlock()
	if rb == nil {
		return
	}
	if v.Login != "" {
		v.LoginAt = rb.target.Address
	} else {
		v.Address = rb.target.Address
	}
	var both sync.WaitGroup
	both.Go(func() { n.vacateLocally(v) })
	both.Go(func() { n.fleet.Vacate(v) })
	both.Wait()
	n.log.Debug("closed idle connections", "bucket", id, "database", v.Database, "user", v.Login)
}

// everyServer is the address that stands for all buckets.
const everyServer = "*"

// vacateLocally is like Vacate, but for this node alone. Several buckets may lead to one server.
func (n *Node) vacateLocally(v fleet.Vacancy) {
	address := cmp.Or(v.Address, v.LoginAt)
	var all sync.WaitGroup
	for _, rb := range n.bucketList() {
		if address != everyServer && !strings.EqualFold(rb.target.Address, address) {
			continue
		}
		if v.Login == "" {
			rb.pool.code.Vacate(cmp.Or(v.Database, storedcode.AnyDatabase))
		}
		all.Add(1)
		if rb.Governor.Tell(bucket.Vacate{Database: v.Database, Login: v.Login, Done: all.Done}) != nil {
			all.Done()
		}
	}
	done := make(chan struct{})
	go func() {
		all.Wait()
		close(done)
	}()
	timer := time.NewTimer(vacateTimeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
