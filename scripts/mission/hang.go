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

// newHang returns the hang for a run, or nil if the options ask for none. It picks the database of
// the tenant that writes first, so that a node needs the blocked catalog right at the start of the
// load.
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

// wait blocks if sql is a query about h.database, until ctx ends or release is called. If sql names
// no tenant's database, the query is taken to be about the session's current database.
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
