package storedcode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

const (
	// maxChangeSetLen is how many changes a ChangeSet lists. Beyond that, it lists whole databases
	// instead of objects, and if those are too many as well, AnyDatabase.
	maxChangeSetLen = 128
	// rollbackTime is how long the server is given to roll back the work of a client that has left.
	rollbackTime = time.Second
)

// Change is a possible change of stored code.
type Change struct {
	Database string
	// Named means that only the code of Object may have changed. If Object is zero, the DDL involves no code.
	Named  bool
	Object statement.ObjectChange
}

func (c Change) addsCode() bool { return c.Object.Name != "" && !c.Object.Removes }

// ChangesOf returns the changes of a request that began in the given database. searched means that the
// request was analyzed with up-to-date findings of that database's search.
func ChangesOf(v *statement.Verdict, database string, searched bool) (s ChangeSet) {
	objects, named := v.ChangedObjects()
	for _, name := range v.ChangedDatabases() {
		whole := Change{Database: cmp.Or(name, database)}
		if len(objects) == 0 {
			s.Add(Change{Database: whole.Database, Named: named})
		}
		for _, o := range objects {
			if o.Removes || searched && name == "" {
				s.Add(Change{whole.Database, true, o})
			} else {
				s.Add(whole)
			}
		}
	}
	return s
}

// ChangeSet lists what a client's request or transaction may have changed.
type ChangeSet []Change

// Add adds a change.
func (s *ChangeSet) Add(c Change) {
	if len(*s) == maxChangeSetLen {
		*s = s.Undone()
	}
	switch {
	case slices.Contains(*s, c):
	case len(*s) == maxChangeSetLen:
		*s = ChangeSet{{Database: AnyDatabase}}
	default:
		*s = append(*s, c)
	}
}

// Undone returns the changes that a rollback of s makes. They name whole databases, because checks see
// uncommitted DDL, so a rollback may restore code that the catalog has already dropped.
func (s ChangeSet) Undone() (undone ChangeSet) {
	for _, c := range s {
		if c.Object.Name != "" {
			c = Change{Database: c.Database}
		}
		if !slices.Contains(undone, c) {
			undone = append(undone, c)
		}
	}
	return undone
}

// Announce calls the given function for each change in the set.
func (s ChangeSet) Announce(changed func(Change)) {
	for _, c := range s {
		changed(c)
	}
}

// Abandon is like Announce, for a request or transaction whose completion Sluice will not
// observe. It repeats the announcement when the server has had time to roll back.
func (s ChangeSet) Abandon(changed func(Change)) {
	s = s.Undone()
	s.Announce(changed)
	time.AfterFunc(rollbackTime, func() { s.Announce(changed) })
}

// pendingDDL is a client's DDL that is uncommitted, or that other nodes may not know of yet. It is reported
// as a code change after each request, and again when the transaction ends.
type pendingDDL struct {
	lib         *Library
	uncommitted ChangeSet
	changesCode bool // the changes include code, so other sessions may see different definitions
}

// announceChanges announces the code changes made by a request.
func (k *Client) announceChanges(v *statement.Verdict) {
	if len(v.ChangedDatabases()) == 0 {
		return
	}
	if k.pending == nil {
		k.pending = new(pendingDDL)
	}
	p, c := k.pending, k.view.current.Load()
	p.lib = k.view.lib
	p.changesCode = p.changesCode || v.Defines()
	searched := c.searchedAt(k.event) && c.version.Load() == k.version && !c.key.private()
	for _, change := range ChangesOf(v, k.view.place.Database, searched) {
		p.uncommitted.Add(change)
		p.lib.ChangedByClient(change)
	}
}

// RolledBack must precede TransactionEnded if any of the transaction may have been rolled back.
func (k *Client) RolledBack() {
	if p := k.pending; p != nil {
		p.uncommitted = p.uncommitted.Undone()
	}
}

// UncommittedCode reports whether the client's transaction has changed code, which others cannot read yet.
func (k *Client) UncommittedCode() bool { return k.pending != nil && k.pending.changesCode }

// mayHaveChanged reports whether pending DDL may concern a database; "" is the client's current one.
func (k *Client) mayHaveChanged(database string) bool {
	matches := func(c Change) bool { return c.Database == AnyDatabase || strings.EqualFold(c.Database, database) }
	return k.pending != nil && (database == "" || slices.ContainsFunc(k.pending.uncommitted, matches))
}

// addsCodeTo reports whether pending DDL gives code, such as a trigger, to an object of that name.
func (k *Client) addsCodeTo(name string) bool {
	matches := func(c Change) bool { return c.addsCode() && strings.EqualFold(c.Object.Name, name) }
	return k.pending != nil && slices.ContainsFunc(k.pending.uncommitted, matches)
}

// abandonChanges is called when the client's transaction is discarded.
func (k *Client) abandonChanges() {
	if p := k.pending; p != nil && len(p.uncommitted) > 0 {
		p.uncommitted.Abandon(p.lib.ChangedByClient)
		k.Concluded(false)
	}
}

// TransactionEnded announces the transaction's code changes a second time, because they have now
// been committed or rolled back. The "open" flag means that the session still has a transaction.
// That may be the same transaction, so the changes then stay pending.
func (k *Client) TransactionEnded(open bool) {
	if p := k.pending; p != nil {
		p.uncommitted.Announce(p.lib.ChangedByClient)
	}
	k.Concluded(open)
}

// Concluded is called after each response that has not ended a transaction. If
// no transaction is open, it clears the uncommitted changes.
func (k *Client) Concluded(open bool) {
	if p := k.pending; p != nil && !open {
		p.uncommitted, p.changesCode = nil, false
	}
}

// HasPendingChanges reports whether the client has run DDL for which AwaitAnnounced has not waited yet.
func (k *Client) HasPendingChanges() bool { return k.pending != nil }

// AwaitAnnounced waits briefly until the other nodes know of the client's committed code changes,
// because the application's next request may reach another node. It also clears the pending DDL.
// While changes are uncommitted, it does nothing.
func (k *Client) AwaitAnnounced() {
	p := k.pending
	if p == nil || len(p.uncommitted) > 0 {
		return
	}
	k.pending = nil
	if p.lib.AwaitAnnounced != nil {
		p.lib.AwaitAnnounced()
	}
}
