package main

import (
	"context"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// scenario defines how to run one scenario, and its pass conditions.
type scenario struct {
	name, title string
	defect      string // describes the defect that --break introduces
	fleet       fleet
	run         func(ctx context.Context, t *trial) error
	judge       func(r Record) []Check
}

// fleet is the setup that a scenario runs on.
type fleet struct {
	nodes, spare, buckets int
	limit                 int
	loginDelay            time.Duration // time that the embedded servers take for a login
	set                   []string      // settings added to every node's configuration
	witnesses             int
	slotTimeout           time.Duration // slot timeout (limits.hold_time); 0: the rig's default
}

// scenarios returns the nine scenarios in report order.
func scenarios() []scenario {
	return []scenario{
		baseline(), burst(), steady(), instance(), redis(), uneven(), scaleOut(), longTransactions(), preparedStorm(),
	}
}

// names are the names of scenarios.
func names(list []scenario) []string {
	var all []string
	for _, s := range list {
		all = append(all, s.name)
	}
	return all
}

// saturatingLoad returns a load that saturates the pool: each client runs transactions of the given length
// back to back.
func saturatingLoad(clients int, transactionTime time.Duration) load.Config {
	return load.Config{Clients: clients, Mix: load.Mix{load.Transaction: 100}, Hold: transactionTime}
}

// equalBuckets returns buckets of equal weight.
func equalBuckets(buckets int) []load.Bucket {
	var all []load.Bucket
	for i := range buckets {
		all = append(all, load.Bucket{Database: rig.Database(i), Weight: 1})
	}
	return all
}
