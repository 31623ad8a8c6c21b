// Package savedstats counts the saves and restores of clients' temporary tables, for metrics and the console.
package savedstats

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Client is the state of one client's tables. The zero value means that nothing is saved, and nothing has failed.
type Client struct {
	Tables int   `json:"saved,omitempty"` // how many tables are saved
	Bytes  int64 `json:"bytes,omitempty"` // the memory that the client's copy takes
	// WhyNotSaved is the reason why the tables pin the client, as counted by Bucket.Failed, and perhaps a colon and
	// details. It never quotes a row.
	WhyNotSaved string `json:"why_not_saved,omitempty"`
}

// Bucket counts the saved tables of one bucket's clients. It is safe for concurrent use, and its zero value is ready.
type Bucket struct {
	Clients, Bytes                   atomic.Int64 // the sums of what Replace was given
	Saves, Restores, RestoreFailures atomic.Int64

	mu       sync.Mutex
	failures map[string]int64
}

// Replace updates the gauges for a client whose state has changed. b may be nil.
func (b *Bucket) Replace(was, is Client) {
	if b == nil {
		return
	}
	b.Clients.Add(int64(min(is.Tables, 1) - min(was.Tables, 1)))
	b.Bytes.Add(is.Bytes - was.Bytes)
}

// Failed counts an attempt that has left a client pinned. The reason is a metric label, so it must be a constant.
func (b *Bucket) Failed(reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failures == nil {
		b.failures = map[string]int64{}
	}
	b.failures[reason]++
}

// Failures returns the counts of Failed.
func (b *Bucket) Failures() map[string]int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.failures)
}
