// Package locktime has mutexes that measure how long they are held.
//
// Deprecated: use Go's mutex profile. The package remains for programs that were written against it.
package locktime

import (
	"fmt"
	"io"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
)

// Names of the metrics. Each has the label site.
const (
	Instances   = "lock_instances"
	Seconds     = "lock_held_seconds"
	LongSeconds = "lock_held_long_seconds"
)

// Long is the threshold for a long hold. If a lock is held for at least this time, the whole hold
// is added to LongSeconds as well as to Seconds. On a busy machine, a long hold usually means that
// the holder was preempted.
const Long = 500 * time.Microsecond

// totals are the sums over all mutexes that share a declaration.
type totals struct{ instances, held, long atomic.Int64 }

var (
	sites sync.Map // *totals, by name
	epoch = time.Now()
)

// Mutex is a replacement for sync.Mutex and sync.RWMutex that measures how long it is locked. Read
// locks are not measured.
//
// The type parameter identifies the mutex's declaration in the metrics. It must be a struct with
// one field, which has a tag of the form site:"NAME".
type Mutex[Site any] struct {
	sync.RWMutex
	totals *totals
	since  time.Duration
}

// Lock locks m.
func (m *Mutex[Site]) Lock() {
	m.RWMutex.Lock()
	m.begin()
}

// TryLock locks m if it is free.
func (m *Mutex[Site]) TryLock() bool {
	locked := m.RWMutex.TryLock()
	if locked {
		m.begin()
	}
	return locked
}

func (m *Mutex[Site]) begin() {
	if m.totals == nil {
		t, _ := sites.LoadOrStore(reflect.TypeFor[Site]().Field(0).Tag.Get("site"), new(totals))
		m.totals = t.(*totals)
		m.totals.instances.Add(1)
	}
	m.since = time.Since(epoch)
}

// Unlock unlocks m.
func (m *Mutex[Site]) Unlock() {
	held, t := time.Since(epoch)-m.since, m.totals
	m.RWMutex.Unlock()
	t.held.Add(int64(held))
	if held >= Long {
		t.long.Add(int64(held))
	}
}

// WriteMetrics writes the totals in the format of Prometheus.
func WriteMetrics(w io.Writer) {
	for site, v := range sites.Range {
		t := v.(*totals)
		for name, value := range map[string]float64{
			Instances: float64(t.instances.Load()), Seconds: time.Duration(t.held.Load()).Seconds(), LongSeconds: time.Duration(t.long.Load()).Seconds(),
		} {
			fmt.Fprintf(w, "%s{site=%q} %g\n", name, site, value)
		}
	}
}
