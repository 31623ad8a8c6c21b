package storedcode

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/coderisk"
)

// holders tracks the clients that keep a connection until some code is read. It also tracks the
// workers that need a connection to read code. In a full pool, a client and a worker can wait for
// each other. The client then runs the worker's query on its own connection (sessionquery.go).
type holders struct {
	unread atomic.Int32 // number of holders with an unread-code pin

	mu     sync.Mutex // may be taken under the library's lock
	all    []*holder
	posted []*SessionQuery
}

// holder is a client that keeps its connection until some code is read. holders.mu guards it.
type holder struct {
	view        *View
	calls       []Call              // never modified, because workers read it without the lock
	databases   []string            // the databases that contain the called code
	unread      bool                // the client has an unread-code pin
	mark        *coderisk.LeaseRisk // shows the unread-code pin to the governor; may be nil
	since       time.Time
	attemptDone <-chan struct{} // closed when the attempt to read the code ends
	wake        func()          // wakes the client; nil until its request has run
	stages      int             // see AwaitCheck
}

// set adds or updates a holder. mu is held.
func (h *holders) set(k *Client, to holder) {
	if k.holder == nil {
		k.holder = &holder{since: time.Now()}
		h.all = append(h.all, k.holder)
	}
	unread := to.unread
	to.since = k.holder.since
	to.unread = k.holder.unread
	to.mark = k.holder.mark
	*k.holder = to
	h.setUnread(k.holder, unread)
}

// setUnread updates a holder, the count, and the mark that the governor reads. mu is held.
func (h *holders) setUnread(member *holder, unread bool) {
	switch {
	case unread && !member.unread:
		h.unread.Add(1)
	case !unread && member.unread:
		h.unread.Add(-1)
	}
	member.unread = unread
	member.mark.Hold(unread, member.view.place.Database)
}

func (h *holders) remove(member *holder) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = slices.DeleteFunc(h.all, func(o *holder) bool { return o == member })
	h.setUnread(member, false)
}

// recountUnread ends the unread-code pins of clients whose code has been read by now. A client
// normally does that itself, but cannot while its request runs.
func (h *holders) recountUnread() {
	if h.unread.Load() == 0 {
		return
	}
	calls := map[*holder][]Call{}
	h.mu.Lock()
	for _, member := range h.all {
		if member.unread {
			calls[member] = member.calls
		}
	}
	h.mu.Unlock()
	for member, made := range calls {
		known := !slices.ContainsFunc(made, func(c Call) bool { return c.view.known(c.Ref, c.event) == nil })
		h.mu.Lock()
		if known && member.unread && slices.Equal(member.calls, made) {
			h.setUnread(member, false)
		}
		h.mu.Unlock()
	}
}

// attemptEnded wakes the pinned clients for whose code a read attempt has ended.
func (h *holders) attemptEnded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, member := range h.all {
		member.wakeIfDone()
	}
}

// wakeAll makes the pinned clients check whether their code has been read.
func (h *holders) wakeAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, member := range h.all {
		if member.wake != nil {
			member.wake()
		}
	}
}

func (h *holder) wakeIfDone() {
	select {
	case <-h.attemptDone:
		h.attemptDone = nil
		h.wake()
	default:
	}
}

// Expect records that the client is about to run the unread code in refs. It then counts as having an
// unread-code pin until the code is read, or until the next Follow or Unfollow.
func (k *Client) Expect(refs []statement.Reference) {
	if k.holder != nil {
		return
	}
	h := &k.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set(k, holder{view: k.view, calls: k.unreadCalls(refs), unread: true})
}

// Follow starts reading the called code, and records that the client keeps its connection until
// Unfollow. It reports whether a read attempt is in progress. The wake function, which must not
// block, is called when the attempt ends and when a SessionQuery is on offer. The caller repeats Follow until
// all the code is known.
func (k *Client) Follow(calls []Call, wake func()) (reading bool) {
	next := holder{view: k.view, calls: slices.Clone(calls), wake: wake}
	observes := k.view.place.User == ""
	for _, c := range calls {
		how := requested
		if c.Hidden == nil && !observes && !k.UncommittedCode() {
			how, next.unread = blocking, true
		}
		if !k.UncommittedCode() || !k.mayHaveChanged(c.Ref.Database) { // otherwise other sessions cannot see the code yet
			next.attemptDone = c.request(how).or(progress{done: next.attemptDone}).done
		}
		next.databases = append(next.databases, c.view.place.Database, c.Ref.Database)
	}
	return k.follow(next)
}

// FollowReads is like Follow, for the lookups that the last CheckReads has requested. If there are none,
// it calls Unfollow.
func (k *Client) FollowReads(r *Reads, wake func()) (reading bool) {
	if !r.AwaitsLookup() {
		k.Unfollow()
		return false
	}
	s := r.set
	next := holder{view: k.view, databases: s.unreadDatabases, attemptDone: s.attempt.done, wake: wake}
	select {
	case <-s.attempt.done:
		s.attempt = progress{} // an attempt that has ended wakes the client only once
	default:
	}
	return k.follow(next)
}

func (k *Client) follow(next holder) (reading bool) {
	if k.holder != nil && k.holder.view.lib != k.view.lib {
		k.Unfollow()
	}
	h := &k.view.lib.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	h.set(k, next)
	k.holder.wakeIfDone()
	return next.attemptDone != nil
}

// Precede is like Follow, for a request that already has a connection but has not run yet. It reports
// whether the request should keep waiting for its code to be read.
//
// The result is true while a read attempt is in progress. After a failed attempt, it is true only
// if the query timed out and the catalog has no up-to-date search result to use instead.
func (k *Client) Precede(refs []statement.Reference, wake func()) (late bool) {
	return k.Follow(k.unreadCalls(refs), wake) || slices.ContainsFunc(refs, func(ref statement.Reference) bool {
		c := k.view.forDatabase(ref.Database).current.Load()
		defer c.lib.lock()()
		p := c.problem
		return p != nil && !c.searchedAt(k.event) && queryTimedOut(p.Err)
	})
}

// Unfollow records that the client no longer keeps its connection while waiting
// for code to be read.
func (k *Client) Unfollow() {
	if k.holder != nil {
		k.holder.view.lib.holders.remove(k.holder)
		k.holder = nil
	}
}

// Stuck explains why clients cannot release their connections, if their code could not be read for
// some time. Otherwise it returns "".
func (l *Library) Stuck() string {
	defer l.lock()()
	h := &l.holders
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, member := range h.all {
		if !member.unread || time.Since(member.since) < queryTimeout {
			continue
		}
		for _, database := range member.databases {
			for _, c := range l.affected[strings.ToLower(database)] {
				if p := c.currentProblem(); p != nil {
					return fmt.Sprintf("connections held for unread stored code: %d; database %q cannot be read (%s): %.200s", h.unread.Load(), p.Database, p.Cause(), p.Err)
				}
			}
		}
	}
	return ""
}
