package workload

import (
	"cmp"
	"slices"
	"time"
)

// Row holds a statement's statistics in one bucket for the last 10 to 20 minutes. The
// figures may be too low if the statement was evicted during that time.
type Row struct {
	Bucket string
	Shape
	Sum
	Who     []Who // the most frequent callers first
	Running int   // clients whose request is at the server
	Queued  int   // clients whose request waits for a connection
}

// Live is a client's current activity, which the table has not counted yet. If Running is set, the
// client's request is queued or at the server. Otherwise the request has ended, and the client still
// holds the connection.
type Live struct {
	Bucket string
	*Shape
	Who
	Running              bool
	Served, Waited, Kept time.Duration // time not yet added to the table
}

// Holds returns the total time for which the statement held connections.
func (r *Row) Holds() time.Duration { return r.Served + r.Kept }

// Top returns the statements of a bucket, or of all buckets if bucket is "", starting with those that held connections
// longest. holds is their total connection time. The last argument yields the requests in progress, which count too.
func (t *Table) Top(bucket string, each func(yield func(Live))) (top []Row, holds time.Duration) {
	var live []Live
	each(func(l Live) { // this runs first, because inspecting a client may add its latest costs to the table
		if bucket == "" || l.Bucket == bucket {
			live = append(live, l)
		}
	})
	all := map[cellKey]*Row{}
	now := time.Now()
	for i := range t.cells {
		t.cells[i].addTo(all, bucket, now)
	}
	for _, l := range live {
		r := all[cellKey{l.Bucket, l.ID}]
		if r == nil {
			r = &Row{Bucket: l.Bucket, Shape: *l.Shape}
			all[cellKey{l.Bucket, l.ID}] = r
		}
		r.Sum.Add(Sum{Served: l.Served, Waited: l.Waited, Kept: l.Kept, Longest: l.Served})
		switch {
		case l.Running && l.Served > 0:
			r.Running++
		case l.Running:
			r.Queued++
		}
		if len(r.Who) < maxCallers && !slices.Contains(r.Who, l.Who) {
			r.Who = append(r.Who, l.Who)
		}
	}
	for _, r := range all {
		top = append(top, *r)
		holds += r.Holds()
	}
	slices.SortFunc(top, func(a, b Row) int {
		return cmp.Or(cmp.Compare(b.Holds(), a.Holds()), cmp.Compare(b.Calls, a.Calls), cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.ID, b.ID))
	})
	return top, holds
}

func (c *statsShard) addTo(all map[cellKey]*Row, bucket string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rotate(now)
	for _, window := range []map[cellKey]*cell{c.currentCells, c.previousCells} {
		for p, x := range window {
			if bucket != "" && p.bucket != bucket {
				continue
			}
			r := all[p]
			if r == nil {
				r = &Row{Bucket: p.bucket, Shape: Shape{p.id, x.text}}
				all[p] = r
			}
			r.add(x)
		}
	}
}

func (r *Row) add(x *cell) {
	r.Sum.Add(x.sum)
	who := x.who
	slices.SortStableFunc(who[:], func(a, b caller) int { return cmp.Compare(b.calls, a.calls) })
	for _, w := range who {
		if w.calls > 0 && len(r.Who) < maxCallers && !slices.Contains(r.Who, w.Who) {
			r.Who = append(r.Who, w.Who)
		}
	}
}
