package storedcode

import (
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

// MaxWait is how long after its start a shared lookup may still delay requests.
const MaxWait = 2 * time.Second

// Client is stored code as the requests of one client see it, and implements statement.Code. It
// belongs to one goroutine at a time. The zero value is ready for Begin.
type Client struct {
	view    *View
	event   uint64 // the last one before the current request
	version uint64 // of the catalog when that request was analyzed
	counted bool   // in view.clients
	ddl
	// Unread is the code that the client has run before it was read.
	Unread Unread
}

// Begin prepares the analysis of a request. With a login, routine checks cover the place until the
// client leaves it. An observer passes neither a login nor a user.
func (k *Client) Begin(l *Library, at Place, login Login) {
	if k.view == nil || k.view.lib != l || k.view.place != at {
		k.leave()
		unlock := l.lock()
		k.view = l.view(at)
		k.view.use(login)
		unlock()
	} else if !k.view.current.Load().used.Load() {
		unlock := l.lock()
		k.view.use(login)
		unlock()
	}
	if login != nil && !k.counted {
		k.counted = true
		k.view.clients.Add(1)
	}
	k.event, k.version = l.events.Load(), k.view.current.Load().version.Load()
}

func (k *Client) leave() {
	if k.counted {
		k.counted = false
		k.view.clients.Add(-1)
	}
}

// Close is called when the client has gone.
func (k *Client) Close() {
	k.Reset(true)
	k.leave()
}

// Reset is called when the client's session state is discarded, perhaps with its transaction.
func (k *Client) Reset(endsTransaction bool) {
	k.Unread.Discard()
	if endsTransaction {
		k.abandon()
	}
}

// Procedure implements statement.Code.
func (k *Client) Procedure(n statement.ObjectName) *statement.Module { return k.get(false, n) }

// Triggers implements statement.Code.
func (k *Client) Triggers(n statement.ObjectName) *statement.Module { return k.get(true, n) }

func (k *Client) get(triggers bool, n statement.ObjectName) *statement.Module {
	m := k.view.get(triggers, n, k.event)
	if k.uncommittedCode() && (!triggers || m != nothing) {
		return nil
	}
	return m
}

// Names implements statement.Code. It returns nil before the first Begin.
func (k *Client) Names() *statement.Names {
	if k.view == nil {
		return nil
	}
	return k.view.names(k.event)
}

// Event returns the last change that the request must see.
func (k *Client) Event() uint64 { return k.event }

// Rewind undoes the part of Begin that makes the request see the changes after an event.
func (k *Client) Rewind(event uint64) { k.event = event }

// Version changes whenever a request must be analyzed again.
func (k *Client) Version() uint64 { return k.version + k.event }

// Valid reports whether the database has been checked since its last change.
func (k *Client) Valid() bool { return k.view.current.Load().validAt(k.event) }

// Known returns the summary of code that has been read, else nil.
func (k *Client) Known(ref statement.Reference) *statement.Module { return k.view.known(ref, k.event) }

// Stale reports whether the request must be analyzed again, after another Begin.
func (k *Client) Stale() bool {
	v := k.view
	return v != nil && (v.lib.events.Load() != k.event || v.current.Load().version.Load() != k.version)
}

// Request starts to read what a request with verdict v needs. transacts means that it runs in a
// transaction or may begin one, where later requests cannot wait. The result is nil if there is
// nothing to wait for.
func (k *Client) Request(v *statement.Verdict, transacts bool) *Lookup {
	refs := v.Unread()
	depends := transacts || v.NamesObjects() || v.Effects&(statement.Writes|statement.Unseen) != 0
	if k.view == nil || len(refs) == 0 && (!depends || len(v.ChangedDatabases()) > 0) {
		return nil
	}
	if c := k.view.current.Load(); len(refs) == 0 && c.validAt(k.event) && !c.searching.Load() {
		return nil
	}
	l := &Lookup{view: k.view, refs: refs, event: k.event}
	if !l.advance() {
		return nil
	}
	return l
}

// Lookup is the reading that one request waits for. Other requests may share it.
type Lookup struct {
	view    *View
	refs    []statement.Reference
	event   uint64
	pending progress
}

// advance starts the next stage, and reports whether there is one.
func (l *Lookup) advance() bool {
	l.pending = l.view.request(l.refs, l.event, requested).or(l.view.searchProgress())
	return l.pending.done != nil
}

// Wait returns when the lookup has succeeded or failed, at the deadline, or once one of its stages
// is older than MaxWait. It returns false as soon as stop has a value. The lookup goes on regardless.
func (l *Lookup) Wait(deadline time.Time, stop <-chan struct{}) bool {
	for stage := 0; stage == 0 || stage < maxStages && l.advance(); stage++ {
		left := min(time.Until(deadline), time.Until(l.pending.since.Add(MaxWait)))
		if left <= 0 {
			break
		}
		timeout := time.NewTimer(left)
		select {
		case <-l.pending.done:
			timeout.Stop()
		case <-timeout.C:
		case <-stop:
			timeout.Stop()
			return false
		}
	}
	return true
}

// OwnCode names the pin for code that the client's own changes keep from being analyzed.
const OwnCode = "a procedure that the transaction may have created"

// Ran records a request that has run. It returns the name of an unseen_code pin if the request
// needs one beyond those of its verdict, and else "".
func (k *Client) Ran(v *statement.Verdict, failed bool) (pin string) {
	if k.view == nil {
		return ""
	}
	k.record(k.view, v)
	for _, ref := range v.Unread() {
		if !k.Unread.add(k.view, ref, failed || v.HidesErrors()) {
			pin = "too many unread modules"
		}
	}
	if v.DropsDatabase() {
		k.Unread.databaseDropped()
	}
	k.Unread.changedSince(v.Defines() || k.uncommittedCode())
	return pin
}

// RolledBack is called before TransactionEnded if the transaction was rolled back.
func (k *Client) RolledBack() {
	if k.uncommittedCode() {
		k.Unread.undone()
	}
}

// Resolve calls learn for the unread code that has been read meanwhile.
func (k *Client) Resolve(silenced statement.ReasonSet, learn func(statement.Reference, *statement.Module)) {
	if !k.uncommittedCode() {
		k.Unread.resolve(silenced, learn)
	}
}

// Attempt is Unread.attempt, for a client that does not wait for code to become readable.
func (k *Client) Attempt(start func(func()), done func(dropAttempted func(func(statement.Reference)))) {
	if !k.uncommittedCode() {
		k.Unread.attempt(start, done)
	}
}

// Watch is Unread.watch. Code that the client's open transaction has changed is read only afterwards.
func (k *Client) Watch(start func(func()), wake func(giveWay bool)) {
	if !k.uncommittedCode() {
		k.Unread.watch(start, wake)
	}
}
