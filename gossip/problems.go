package gossip

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Kind is the kind of a problem.
type Kind string

// Kinds of problems. A problem's Subject is a member ID, or a host or address if no ID
// is known.
const (
	NameTaken      Kind = "name_taken"      // another live member has the same name
	IDTaken        Kind = "id_taken"        // two processes use one ID
	OtherProtocol  Kind = "other_protocol"  // different protocol version
	OldVersion     Kind = "old_version"     // a version that Config.CheckVersion refuses
	OtherWitnesses Kind = "other_witnesses" // different set of witnesses
	OtherConfig    Kind = "other_config"    // different configuration
	OtherKey       Kind = "other_key"       // different secret key, or none
	OtherCluster   Kind = "other_cluster"   // different cluster name
	NotPeer        Kind = "not_a_peer"      // another program uses our port or a peer's address
	JoinFailed     Kind = "join_failed"     // a seed member is unreachable
	LinkDown       Kind = "link_down"       // a member is alive, but its link is down
	PacketsBlocked Kind = "packets_blocked" // TCP works, UDP does not
	Overloaded     Kind = "overloaded"      // messages were dropped unread
)

// Problem is something that an operator should see.
type Problem struct {
	Kind    Kind      `json:"kind"`
	Subject string    `json:"subject"`
	Text    string    `json:"text"`
	Since   time.Time `json:"since"`
	Last    time.Time `json:"last"`  // when it was last seen
	Count   int       `json:"count"` // how often it was seen
}

// A problem expires when it has not been seen for problemRetention. maxProblems limits the
// memory that outsiders can consume.
const (
	problemRetention = 3 * time.Minute
	maxProblems      = 256
)

type problemKey struct {
	kind    Kind
	subject string
}

// problemSet holds the current problems.
type problemSet struct {
	rejected atomic.Uint64 // number of incoming connections and packets that were rejected

	mu       sync.Mutex
	m        map[problemKey]*Problem
	unlogged []Problem // problems that have not been logged yet
}

func newProblemSet() *problemSet { return &problemSet{m: map[problemKey]*Problem{}} }

// note records that a problem was seen and reports whether it is new.
func (b *problemSet) note(kind Kind, subject, text string, now time.Time) (isNew bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.noteLocked(kind, subject, text, now)
}

func (b *problemSet) noteLocked(kind Kind, subject, text string, now time.Time) (isNew bool) {
	k := problemKey{kind, subject}
	if p := b.m[k]; p != nil {
		p.Text, p.Last = text, now
		p.Count++
		return false
	}
	p := Problem{Kind: kind, Subject: subject, Text: text, Since: now, Last: now, Count: 1}
	if len(b.m) >= maxProblems && (p.Unidentified() || !b.dropUnidentified()) {
		return false
	}
	b.m[k] = &p
	if len(b.unlogged) < maxProblems {
		b.unlogged = append(b.unlogged, p)
	}
	return true
}

// takeUnlogged returns the problems that are new since the last call, for the caller to
// log. The note method does not log them, because its caller may hold a lock that must
// not wait for logging.
func (b *problemSet) takeUnlogged() []Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	f := b.unlogged
	b.unlogged = nil
	return f
}

func (b *problemSet) clear(kind Kind, subject string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.m, problemKey{kind, subject})
}

// replace replaces all problems of the given kinds with the given list.
func (b *problemSet) replace(kinds []Kind, present []Problem, now time.Time) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	keep := map[problemKey]bool{}
	for _, p := range present {
		keep[problemKey{p.Kind, p.Subject}] = true
		changed = b.noteLocked(p.Kind, p.Subject, p.Text, now) || changed
	}
	for k := range b.m {
		if slices.Contains(kinds, k.kind) && !keep[k] {
			delete(b.m, k)
			changed = true
		}
	}
	return changed
}

// sweep removes expired problems.
func (b *problemSet) sweep(now time.Time) (changed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for k, p := range b.m {
		if now.Sub(p.Last) >= problemRetention {
			delete(b.m, k)
			changed = true
		}
	}
	return changed
}

// list returns the problems, oldest first.
func (b *problemSet) list() []Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]Problem, 0, len(b.m))
	for _, p := range b.m {
		all = append(all, *p)
	}
	slices.SortFunc(all, func(a, b Problem) int {
		return cmp.Or(a.Since.Compare(b.Since), strings.Compare(string(a.Kind)+a.Subject, string(b.Kind)+b.Subject))
	})
	return all
}

// sanitize truncates and escapes text from the network, for logs and status pages.
func sanitize(s string) string {
	const most = 160
	if len(s) > most {
		s = s[:most]
	}
	q := strconv.Quote(s)
	return q[1 : len(q)-1]
}
