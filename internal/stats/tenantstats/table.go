// Package tenantstats ranks tenants by wait time, connection time and errors, in bounded
// memory for any number of tenants. The times of a lease (one use of a server connection) are added
// only after it has ended.
package tenantstats

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Tenant is a group of clients whose connections are counted together.
type Tenant struct {
	Bucket   string `json:"bucket"`
	Database string `json:"database"`
	Login    string `json:"login"`
	App      string `json:"app"`
}

// Measure is the quantity by which tenants are ranked.
type Measure int

// The measures are seconds spent waiting for a connection, seconds spent holding one,
// and errors returned to clients.
const (
	Wait Measure = iota
	Use
	Errors
	measures
)

// ParseMeasure returns the measure called name, and whether it exists.
func ParseMeasure(name string) (m Measure, ok bool) {
	i := slices.Index([]string{"wait", "use", "errors"}, name)
	return Measure(max(i, 0)), i >= 0
}

const (
	// capacity is the number of tenants tracked per measure.
	capacity = 512
	// window is the length of a counting period. Results cover the current and the
	// previous period.
	window = 10 * time.Minute
)

// Table holds a node's tenant statistics. It is safe for concurrent use.
type Table struct {
	mu                                sync.Mutex
	began                             time.Time // start of the current window
	previousBegan                     time.Time // start of the previous window
	currentSketches, previousSketches [measures]*topSketch
}

// NewTable returns an empty table.
func NewTable() *Table {
	t := &Table{began: time.Now()}
	t.previousBegan = t.began
	for m := range t.currentSketches {
		t.currentSketches[m], t.previousSketches[m] = newSketch(capacity), newSketch(capacity)
	}
	return t
}

// rotate starts a new window if one is due. mu must be held.
func (t *Table) rotate() {
	now := time.Now()
	age := now.Sub(t.began)
	if age < window {
		return
	}
	for m := range t.currentSketches {
		t.previousSketches[m], t.currentSketches[m] = t.currentSketches[m], newSketch(capacity)
		if age >= 2*window {
			t.previousSketches[m] = newSketch(capacity) // nothing was counted for a whole window
		}
	}
	t.previousBegan, t.began = t.began, now
	if age >= 2*window {
		t.previousBegan = now
	}
}

// Spent adds the time that a tenant waited for and held a connection.
func (t *Table) Spent(who Tenant, waited, held time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rotate()
	t.currentSketches[Wait].add(who, waited.Seconds())
	t.currentSketches[Use].add(who, held.Seconds())
}

// Failed counts an error returned to a tenant.
func (t *Table) Failed(who Tenant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rotate()
	t.currentSketches[Errors].add(who, 1)
}

// Row holds one tenant's statistics. The figures are estimates, because the table tracks only the
// heaviest tenants of each measure. A figure can be too high, since a new tenant inherits the weight
// of the tenant that it evicts. It can be too low, or 0, if the tenant was itself evicted in the
// current or the previous window.
type Row struct {
	Tenant
	Waited float64 `json:"waited_seconds"`
	Used   float64 `json:"used_seconds"`
	Errors float64 `json:"errors"`
	// AtLeast is a lower bound on the figure by which the rows are sorted.
	AtLeast float64 `json:"at_least"`
}

// Ranking lists the heaviest tenants by one measure. Total is the sum of that measure over all
// tenants, counted from the time in Since. Other is the part of Total that belongs to unlisted
// tenants, and may be too low.
type Ranking struct {
	Since   time.Time `json:"since"`
	Tenants []Row     `json:"tenants"`
	Total   float64   `json:"total"`
	Other   float64   `json:"other"`
}

// Live is a tenant's ongoing wait or connection use, which Table.Spent has not recorded yet.
type Live struct {
	Tenant
	Waited, Held time.Duration
}

// Top returns the n heaviest tenants by one measure. The table has only waits and leases that have
// ended, so the iterator live supplies those still in progress. live may be nil.
func (t *Table) Top(by Measure, n int, live func(yield func(Live))) Ranking {
	t.mu.Lock()
	t.rotate()
	since := t.previousBegan
	var sum [measures]*topSketch
	for m := range sum {
		sum[m] = newSketch(2 * capacity)
		for _, s := range []*topSketch{t.previousSketches[m], t.currentSketches[m]} {
			for _, c := range s.lightest {
				sum[m].merge(c.tenant, c.weight, c.excess)
			}
		}
		// Set the total explicitly, because the merged cells omit the weight of evicted tenants.
		sum[m].total = t.previousSketches[m].total + t.currentSketches[m].total
	}
	t.mu.Unlock()
	if live != nil {
		live(func(l Live) {
			sum[Wait].add(l.Tenant, l.Waited.Seconds())
			sum[Use].add(l.Tenant, l.Held.Seconds())
		})
	}
	all := slices.Clone(sum[by].lightest)
	slices.SortFunc(all, func(a, b *cell) int {
		return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(b.weight-b.excess, a.weight-a.excess), a.tenant.compare(b.tenant))
	})
	r := Ranking{Since: since, Total: sum[by].total, Tenants: []Row{}}
	rest := r.Total
	for _, c := range all[:min(n, len(all))] {
		row := Row{Tenant: c.tenant, AtLeast: c.weight - c.excess}
		for m, to := range map[Measure]*float64{Wait: &row.Waited, Use: &row.Used, Errors: &row.Errors} {
			if x := sum[m].byKey[c.tenant]; x != nil {
				*to = x.weight
			}
		}
		r.Tenants = append(r.Tenants, row)
		rest -= c.weight
	}
	r.Other = max(rest, 0)
	return r
}

func (a Tenant) compare(b Tenant) int {
	return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Database, b.Database), cmp.Compare(a.Login, b.Login), cmp.Compare(a.App, b.App))
}
