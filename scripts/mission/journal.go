package main

import "sync"

// A write is a tenant's INSERT or procedure call, and the database in which it ran.
type write struct {
	tenant, call int
	database     string
}

// journal lists the committed writes.
type journal struct {
	mu     sync.Mutex
	writes []write
}

func (j *journal) commit(writes []write) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writes = append(j.writes, writes...)
}

// writeCheck counts writes by outcome.
type writeCheck struct{ acknowledged, lost, repeated, misrouted int }

// verify compares the journal with the writes that were acknowledged to the tenants.
func (j *journal) verify(tenants []*tenant) (c writeCheck) {
	j.mu.Lock()
	defer j.mu.Unlock()
	committed := map[[2]int]bool{}
	for _, w := range j.writes {
		id := [2]int{w.tenant, w.call}
		if committed[id] {
			c.repeated++
		}
		if committed[id] = true; w.database != tenantName(w.tenant) {
			c.misrouted++
		}
	}
	for _, t := range tenants {
		for _, call := range t.acknowledged {
			if c.acknowledged++; !committed[[2]int{t.id, call}] {
				c.lost++
			}
		}
	}
	return c
}
