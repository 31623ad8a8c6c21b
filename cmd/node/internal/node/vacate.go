package node

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/internal/storedcode"
)

// vacateWithin bounds the wait for this node's connections to be closed.
const vacateWithin = 2 * time.Second

// Vacate has all nodes close their idle connections in a database of a bucket's
// server, "" for all databases. It returns when they have, or after a while.
func (n *Node) Vacate(id, database string) {
	n.mu.Lock()
	rb := n.buckets[id]
	n.mu.Unlock()
	if rb == nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { n.vacateHere(rb.target.Address, database) })
	both.Go(func() { n.fleet.Vacate(rb.target.Address, database) })
	both.Wait()
	n.log.Debug("closed idle connections to a database", "bucket", id, "database", database)
}

// everyServer is the address that stands for all buckets.
const everyServer = "*"

// vacateHere is Vacate for this node alone. Several buckets may lead to one server.
func (n *Node) vacateHere(address, database string) {
	var all sync.WaitGroup
	for _, rb := range n.bucketList() {
		if address != everyServer && !strings.EqualFold(rb.target.Address, address) {
			continue
		}
		rb.pool.code.Vacate(cmp.Or(database, storedcode.AnyDatabase))
		all.Add(1)
		if rb.Governor.Tell(bucket.Vacate{Database: database, Done: all.Done}) != nil {
			all.Done()
		}
	}
	done := make(chan struct{})
	go func() {
		all.Wait()
		close(done)
	}()
	timer := time.NewTimer(vacateWithin)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
