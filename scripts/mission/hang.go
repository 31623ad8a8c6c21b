package main

import (
	"context"
	"strings"
	"sync/atomic"
)

// A hang blocks the catalog queries about one database. A nil hang blocks nothing.
type hang struct {
	database string
	released chan struct{}
	queries  atomic.Int64 // number of blocked queries
}

// newHang chooses the database of the first write, so that a node needs its catalog from the start.
func newHang(o options) *hang {
	if !o.hangingCatalog {
		return nil
	}
	o.duration = o.measured().to
	tenant, first := 0, o.duration
	for id, calls := range schedule(o) {
		for _, c := range calls {
			if c.due < first && operationOf(c).kind.writes() {
				tenant, first = id, c.due
			}
		}
	}
	return &hang{database: tenantName(tenant), released: make(chan struct{})}
}

func (h *hang) affects(database string) bool { return h != nil && h.database == database }

// wait blocks a query about the database until it is canceled or the hang is released.
// A query that names no tenant's database is about the current one.
func (h *hang) wait(ctx context.Context, current, sql string) error {
	if h == nil || !strings.Contains(sql, h.database) && (current != h.database || tenantSchema.MatchString(sql)) {
		return nil
	}
	h.queries.Add(1)
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-h.released:
		return nil
	}
}

// release ends the hang, and returns how many queries it blocked.
func (h *hang) release() int {
	if h == nil {
		return 0
	}
	close(h.released)
	return int(h.queries.Load())
}
