// Package clienterrors keeps a bounded record of the failed logins and Sluice errors of a node's
// clients, and decides which of them amount to a problem.
package clienterrors

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// maxEntriesPerCause bounds the entries of each cause, so that a flood of one cannot displace the others.
	maxEntriesPerCause = 100
	maxMessage         = 600 // characters
	// Threshold is the number of errors in a minute at which a Source becomes a problem.
	Threshold = 10
	// ForcedEncryption is the cause for a client that rejects the encryption that a server forces on it.
	ForcedEncryption = "forced_encryption"
)

// Source identifies a cause of errors and the bucket in which they occur. Bucket
// is empty for clients that were not routed.
type Source struct{ Cause, Bucket string }

// Key identifies the errors that share an Entry.
type Key struct {
	Source
	Number                             int32 // 0 if the client got no message
	User, Database, App, Host, Address string
}

// Entry is a repeated error.
type Entry struct {
	Key
	Message     string // message of the latest occurrence
	First, Last time.Time
	Count       int
	// Recent counts the last minute's errors of the Source, including those of other entries.
	Recent int
}

// Log records the errors of a node's clients. It is safe for concurrent use.
// The zero value is empty.
type Log struct {
	mu      sync.Mutex
	entries map[string]*simplelru.LRU[Key, Entry] // by cause
	recent  map[Source]window                     // last minute's counts; an empty Cause counts successful logins
}

// Add records an error. The message must contain no credentials and nothing from a request.
func (l *Log) Add(now time.Time, k Key, message string) {
	message = fmt.Sprintf("%.*s", maxMessage, message)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count(now, k.Source)
	if l.entries[k.Cause] == nil {
		l.entries[k.Cause], _ = simplelru.NewLRU[Key, Entry](maxEntriesPerCause, nil) // fails only for an invalid size
	}
	e, _ := l.entries[k.Cause].Peek(k)
	l.entries[k.Cause].Add(k, Entry{Key: k, Message: message, First: cmp.Or(e.First, now), Last: now, Count: e.Count + 1})
}

// LoggedIn records a successful login.
func (l *Log) LoggedIn(now time.Time, bucket string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count(now, Source{Bucket: bucket})
	l.count(now, Source{})
}

func (l *Log) count(now time.Time, s Source) {
	if l.recent == nil {
		l.recent, l.entries = map[Source]window{}, map[string]*simplelru.LRU[Key, Entry]{}
	}
	l.recent[s] = l.recent[s].add(now)
}

// Entries returns all entries in two groups, each sorted newest first. The first group has the
// latest entry of every Source, and the second has the rest. A caller that shows only the start of
// the list therefore still shows each cause.
func (l *Log) Entries(now time.Time) []Entry {
	var all, latest, others []Entry
	l.mu.Lock()
	for _, entries := range l.entries {
		for _, e := range entries.Values() {
			e.Recent = l.recent[e.Source].sum(now)
			all = append(all, e)
		}
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b Entry) int { return b.Last.Compare(a.Last) })
	seen := map[Source]bool{}
	for _, e := range all {
		if seen[e.Source] {
			others = append(others, e)
		} else {
			seen[e.Source], latest = true, append(latest, e)
		}
	}
	return append(latest, others...)
}

// Failing returns the sources whose errors of the last minute are a problem, ordered by name.
func (l *Log) Failing(now time.Time) (all []Source) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for s, w := range l.recent {
		if n := w.sum(now); n == 0 {
			delete(l.recent, s)
		} else if isProblem(s.Cause, n, l.recent[Source{Bucket: s.Bucket}].sum(now)) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Source) int { return cmp.Or(cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.Bucket, b.Bucket)) })
	return all
}

func isProblem(cause string, errors, logins int) bool {
	switch cause {
	case "", "killed", "draining", "moved", "bucket_removed", "paused", "client_paused", "client_idle_timeout", "session_expired":
		return false // the operator caused these errors deliberately
	case ForcedEncryption: // such a client worked before, and may never try again
		return true
	case "login_refused", "login_rejected", "credential_rejected", "too_many_failed_logins", "login_timeout", "protocol", "tls":
		return errors >= Threshold && errors > logins // wrong passwords and port scans are common
	}
	return errors >= Threshold
}

// window counts the events of the last minute, in steps.
type window [60 / stepSeconds]struct {
	step  int64
	count int
}

const stepSeconds = 10

func (w window) add(now time.Time) window {
	step := now.Unix() / stepSeconds
	slot := &w[uint64(step)%uint64(len(w))]
	if slot.step != step {
		slot.step, slot.count = step, 0
	}
	slot.count++
	return w
}

func (w window) sum(now time.Time) (n int) {
	for _, slot := range w {
		if age := now.Unix()/stepSeconds - slot.step; age >= 0 && age < int64(len(w)) {
			n += slot.count
		}
	}
	return n
}
