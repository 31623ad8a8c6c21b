package storedcode

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// Unread is the code that one client has run before it was read. The client holds its connection
// until that code is read, if the library allows it. Otherwise it gives the connection up and owes
// the answer: it may not continue until the code is known to have left nothing.
type Unread struct{ *unread } // nil while there is none, because most clients are idle

type unread struct {
	calls  []call
	holder *Library      // that counts the client's hold; nil: it has none
	stop   chan struct{} // ends the watching goroutine; nil: there is none
	lost   string        // names code whose state was given up
}

// call is one piece of unread code.
type call struct {
	view    *View
	ref     statement.Reference
	event   uint64 // the last one before it ran
	failed  bool   // it may have been interrupted by an error
	changed bool   // the client has changed code before or after it, so it may have been dropped
	undone  bool   // that change was rolled back, so the code that has run can no longer be read
	dropped bool   // the client has dropped a database since, which may have contained the code
	// assumed is the summary that the client has applied when it gave up its hold; nil: it has not.
	assumed *statement.Module
}

func (c *call) givenUp() bool { return c.assumed != nil }

// maxUnread bounds the calls of a client.
const maxUnread = 256

// add reports whether there was room.
func (u *Unread) add(v *View, ref statement.Reference, failed bool) bool {
	if u.unread == nil {
		u.unread = new(unread)
	}
	event := v.lib.events.Load()
	i := slices.IndexFunc(u.calls, func(c call) bool { return c.view == v && c.ref == ref && !c.givenUp() })
	switch {
	case i >= 0:
		c := &u.calls[i]
		c.event, c.failed = event, c.failed || failed
	case len(u.calls) == maxUnread:
		return false
	default:
		u.calls = append(u.calls, call{view: v, ref: ref, event: event, failed: failed})
		u.stopWatching()
	}
	return true
}

func (u *Unread) changedSince(changed bool) {
	if u.unread == nil || !changed {
		return
	}
	for i := range u.calls {
		u.calls[i].changed = true
	}
}

// undone records that the definitions of the pending code may have been rolled back.
func (u *Unread) undone() {
	if u.unread == nil {
		return
	}
	for i := range u.calls {
		c := &u.calls[i]
		c.undone = c.undone || c.changed && !c.givenUp()
	}
}

// databaseDropped records that the pending code may never be readable again.
func (u *Unread) databaseDropped() {
	if u.unread == nil {
		return
	}
	for i := range u.calls {
		u.calls[i].dropped = !u.calls[i].givenUp()
	}
}

func (u *Unread) has(givenUp bool) bool {
	return u.unread != nil && slices.ContainsFunc(u.calls, func(c call) bool { return c.givenUp() == givenUp })
}

// Pending reports whether code that ran in the client's current server session is still unread.
func (u *Unread) Pending() bool { return u.has(false) }

// Owed reports whether code is still unread whose server session was given up.
func (u *Unread) Owed() bool { return u.has(true) }

// Lost returns the name of code that has turned out to leave state in a session that was given up.
func (u *Unread) Lost() string {
	if u.unread == nil {
		return ""
	}
	return u.lost
}

// Hold reports whether the client may keep its connection for pending code.
func (u *Unread) Hold() bool {
	if u.holder == nil {
		l := u.calls[0].view.lib
		if size, _ := l.pool(); !l.holds.take(size) {
			return false
		}
		u.holder = l
		u.stopWatching()
	}
	return true
}

// Held reports whether the client has a hold.
func (u *Unread) Held() bool { return u.unread != nil && u.holder != nil }

// EndHold is called when the client has another reason to keep its connection, or has none.
func (u *Unread) EndHold() {
	if u.unread != nil && u.holder != nil {
		u.holder.holds.release()
		u.holder = nil
		u.stopWatching()
	}
}

// GiveUp records that the client no longer keeps its connection for the pending code. It calls learn
// with the summary to assume for each piece until that is read.
func (u *Unread) GiveUp(learn func(statement.Reference, *statement.Module)) {
	u.EndHold()
	for i := range u.calls {
		if c := &u.calls[i]; !c.givenUp() {
			c.assumed = c.view.precedent(c.ref)
			learn(c.ref, c.assumed)
		}
	}
}

// Drop forgets all unread code, and calls f for each piece.
func (u *Unread) Drop(f func(statement.Reference)) {
	if u.unread != nil {
		for _, c := range u.calls {
			f(c.ref)
		}
		u.Discard()
	}
}

// ForgetGivenUp is called when the client asks for a reset, which would have discarded any state
// that was given up.
func (u *Unread) ForgetGivenUp() {
	if u.unread == nil {
		return
	}
	u.stopWatching()
	if u.calls, u.lost = slices.DeleteFunc(u.calls, func(c call) bool { return c.givenUp() }), ""; len(u.calls) == 0 {
		u.Discard()
	}
}

// Discard forgets all unread code.
func (u *Unread) Discard() {
	if u.unread != nil {
		u.EndHold()
		u.stopWatching()
		u.unread = nil
	}
}

// resolve settles the calls whose code has been read.
func (u *Unread) resolve(silenced statement.ReasonSet, learn func(statement.Reference, *statement.Module)) {
	if u.unread == nil {
		return
	}
	known := make([]*statement.Module, len(u.calls))
	// A pin stands for a name, which may have run in several databases: it must outlast them all.
	waiting := map[statement.Reference]bool{}
	for i, c := range u.calls {
		switch known[i] = c.view.known(c.ref, c.event); {
		case known[i] != nil:
		case c.dropped:
			known[i] = statement.Unreadable(c.ref.Name + " ran before its database was dropped")
		default:
			waiting[c.ref] = true
		}
	}
	var rest []call
	for i, c := range u.calls {
		m := known[i]
		if waiting[c.ref] {
			rest = append(rest, c)
			continue
		}
		if m.Defines() {
			c.view.lib.ChangedByClient(c.view.other(c.ref.Database).place.Database)
		}
		if c.changed && m.CallsMissing() || c.undone && (!c.ref.Triggers || m != nothing) {
			m = statement.Unreadable(OwnCode)
		}
		if !c.givenUp() {
			learn(c.ref, m)
		} else if m.LeavesState(c.failed, silenced) && !m.Same(c.assumed) {
			u.lost = c.ref.Name
		}
	}
	if u.calls = rest; !u.Pending() {
		u.EndHold()
	}
	if len(rest) == 0 && u.lost == "" {
		u.Discard()
	}
}

func (u *Unread) stopWatching() {
	if u.stop != nil {
		close(u.stop)
		u.stop = nil
	}
}

// watch has the unread code read. It passes start a function to run on another goroutine, which
// calls wake once: when all of the code is known, or when the client's hold must give way. The
// client then calls Woken, and Watch again if anything remains.
func (u *Unread) watch(start func(func()), wake func(giveWay bool)) {
	if u.unread == nil || len(u.calls) == 0 || u.stop != nil {
		return
	}
	u.stop = make(chan struct{})
	w := watcher{calls: slices.Clone(u.calls), stop: u.stop, holder: u.holder, priority: requested}
	if u.holder != nil {
		w.priority = blocking
	}
	start(func() {
		if result := w.wait(nil); result != stopped {
			wake(result == mustGiveWay)
		}
	})
}

// attempt is like watch, but calls done after one attempt to read the code. The client then calls
// Resolve, and dropAttempted with a function that takes what has stayed unread.
func (u *Unread) attempt(start func(func()), done func(dropAttempted func(func(statement.Reference)))) {
	if u.unread == nil || u.stop != nil {
		return
	}
	calls, stop := slices.Clone(u.calls), make(chan struct{})
	u.stop = stop
	start(func() {
		for _, c := range calls {
			c.view.await([]statement.Reference{c.ref}, c.event, stop)
		}
		done(func(drop func(statement.Reference)) {
			if u.unread != nil && u.stop == stop { // else a later attempt covers these calls
				u.Drop(drop)
			}
		})
	})
}

// Woken is called for each call of wake.
func (u *Unread) Woken() {
	if u.unread != nil {
		u.stopWatching()
	}
}

// Await waits until the unread code is known. It returns false after the timeout, or as soon as stop
// has a value.
func (u *Unread) Await(timeout time.Duration, stop <-chan struct{}) bool {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	return watcher{calls: u.calls, stop: stop, priority: blocking}.wait(timer.C) == allKnown
}

// watcher asks for some calls until all are known.
type watcher struct {
	calls    []call
	priority priority
	holder   *Library // nil: the client has no hold
	stop     <-chan struct{}
}

type watchResult uint8

const (
	allKnown watchResult = iota
	mustGiveWay
	stopped
)

// watchInterval is how often a watcher asks again for code that is backing off, and checks its hold.
const watchInterval = 250 * time.Millisecond

func (w watcher) wait(timeout <-chan time.Time) watchResult {
	begun, tick := time.Now(), time.NewTicker(watchInterval)
	defer tick.Stop()
	for {
		var pending progress
		complete := true
		for _, c := range w.calls {
			if c.view.known(c.ref, c.event) != nil {
				continue
			}
			// A pool that is not full may grant nothing either: the bucket is paused, or the login can
			// no longer open connections. The hold and the lookup would wait for each other.
			if w.holder != nil && c.view.starvedSince(begun) {
				return mustGiveWay
			}
			pending = pending.or(c.view.request([]statement.Reference{c.ref}, c.event, w.priority))
			complete = complete && c.view.known(c.ref, c.event) != nil
		}
		if complete {
			return allKnown
		}
		select {
		case <-pending.done:
		case <-tick.C:
			if w.holder != nil && w.holder.holds.mustGiveWay(w.holder.pool()) {
				return mustGiveWay
			}
		case <-timeout:
			return stopped
		case <-w.stop:
			return stopped
		}
	}
}
