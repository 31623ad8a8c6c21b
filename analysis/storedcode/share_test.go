package storedcode

import (
	"fmt"
	"testing"
	"time"
)

func TestRoutineChecksKeepToTheirShare(t *testing.T) {
	const span = 4 * time.Minute
	for _, c := range []struct {
		databases, sharers int
		took               time.Duration
		round              time.Duration
	}{
		{1, 6, 5 * ms, time.Second},
		{1, 1, 100 * ms, 2 * time.Second},
		{1, 3, 100 * ms, 6 * time.Second},
		{4, 3, 100 * ms, 24 * time.Second},
		{1, 18, 500 * ms, targetDelay},
		{10, 18, 100 * ms, targetDelay},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			simulate(t, func(r *rig) {
				r.lib.Sharers = func() int { return c.sharers }
				r.set(faults{queryDuration: func(query) time.Duration { return c.took }, rows: func(q query) []string {
					return map[string][]string{"poll": {"."}}[q.kind] // without polls, the checks have the whole share
				}})
				var clients []*client
				for i, name := range r.tenants("t", c.databases) {
					clients = append(clients, r.app(name))
					clients[i].expect("DELETE t", "")
				}
				work(2*targetDelay, clients...)
				before := r.count("stamp")
				for range span / time.Second {
					work(time.Second, clients...)
					if delay := r.lib.Status().Delay; delay < c.round || delay > targetDelay {
						t.Fatalf("a change may go unnoticed for %v", delay)
					}
				}
				want := c.databases * int(span/c.round)
				r.between("checks", r.count("stamp")-before, want-1, want+c.databases)
			})
		})
	}
}
