package main

import (
	"context"
	"math/rand/v2"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// deployedProcedures is how many procedures a deployment alters in each database.
const deployedProcedures = 5

// migrate alters procedures in random tenants' databases during a load.
func (l load) migrate(ctx context.Context, addresses []string) {
	if l.migrations == 0 {
		return
	}
	r := rand.New(rand.NewPCG(l.seed, migrationStream))
	interval := time.Duration(float64(time.Second) / l.migrations)
	due := interval / 2
	_, _ = loop.Start(ctx, loop.Config{Clients: 1}, func(int, time.Time) loop.Client {
		return loop.Client{
			Wait: func(ctx context.Context) bool { return due < l.duration && loop.Sleep(ctx, due-time.Since(l.start)) },
			Do: func(context.Context) error {
				l.alter(r.IntN(l.options.tenants), addresses[r.IntN(len(addresses))], 1)
				due = max(due+interval, time.Since(l.start))
				return nil
			},
		}
	}).Wait()
}

// deploy migrates every database, beginning at the given offset from the start of the load.
func (l load) deploy(ctx context.Context, addresses []string, at time.Duration) period {
	if l.deployers == 0 || !rig.Sleep(ctx, at-time.Since(l.start)) {
		return period{}
	}
	_ = loop.Each(ctx, l.options.tenants, l.deployers, func(id int) error {
		l.alter(id, addresses[id%len(addresses)], deployedProcedures)
		return nil
	})
	return period{at, time.Since(l.start)}
}

// alter changes n procedures in a tenant's database, on a new connection.
func (l load) alter(id int, address string, n int) {
	t := &tenant{account: l.workload.layout.account(id), address: address}
	t.driver = sqlClient()
	defer t.close()
	err := t.connect(false, l.deadline())
	for i := 0; i < n && err == nil; i++ {
		err = t.runBatches("ALTER " + procedureDefinition(i, n))
	}
	if err != nil {
		l.out.forTenant(t).recordFailure("migration: ", err)
	}
}
