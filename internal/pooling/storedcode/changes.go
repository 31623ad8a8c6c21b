package storedcode

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/statement"
)

const (
	// maxChanged is how many databases a ChangeSet lists. A larger set stands for all databases.
	maxChanged = 32
	// rollbackTime is how long the server is given to roll back the work of a client that has left.
	rollbackTime = time.Second
)

// ChangeSet lists the databases whose code a client's request or transaction may have changed.
type ChangeSet []string

// Add adds a database.
func (s *ChangeSet) Add(database string) {
	switch {
	case slices.Contains(*s, database):
	case len(*s) == maxChanged:
		*s = ChangeSet{AnyDatabase}
	default:
		*s = append(*s, database)
	}
}

// Announce calls the given function for each database in the set.
func (s ChangeSet) Announce(changed func(database string)) {
	for _, database := range s {
		changed(database)
	}
}

// Abandon is like Announce, for a request or transaction whose completion Sluice will not
// observe. It repeats the announcement when the server has had time to roll back.
func (s ChangeSet) Abandon(changed func(database string)) {
	s.Announce(changed)
	time.AfterFunc(rollbackTime, func() { s.Announce(changed) })
}

// ddl reports one Client's DDL as a code change: after each request, and again when the
// transaction ends.
type ddl struct {
	pending *pendingDDL // nil unless the client has pending DDL
}

// pendingDDL is DDL that is uncommitted, or that other nodes may not know of yet.
type pendingDDL struct {
	lib         *Library
	uncommitted ChangeSet
	changesCode bool // the changes include code, so other sessions may see different definitions
}

// record announces the code changes made by a request that ran in the given View.
func (d *ddl) record(in *View, v *statement.Verdict) {
	for _, name := range v.ChangedDatabases() {
		if d.pending == nil {
			d.pending = new(pendingDDL)
		}
		p, name := d.pending, cmp.Or(name, in.place.Database)
		p.lib, p.changesCode = in.lib, p.changesCode || v.Defines()
		p.uncommitted.Add(name)
		p.lib.ChangedByClient(name)
	}
}

func (d *ddl) uncommittedCode() bool { return d.pending != nil && d.pending.changesCode }

// mayHaveChanged reports whether pending DDL may concern a database; "" is the client's current one.
func (d *ddl) mayHaveChanged(database string) bool {
	matches := func(name string) bool { return name == AnyDatabase || strings.EqualFold(name, database) }
	return d.pending != nil && (database == "" || slices.ContainsFunc(d.pending.uncommitted, matches))
}

// abandon is called when the client's transaction is discarded.
func (d *ddl) abandon() {
	if p := d.pending; p != nil && len(p.uncommitted) > 0 {
		p.uncommitted.Abandon(p.lib.ChangedByClient)
		d.Concluded(false)
	}
}

// TransactionEnded announces the transaction's code changes a second time, because they have now
// been committed or rolled back. The "open" flag means that the session still has a transaction.
// That may be the same transaction, so the changes then stay pending.
func (d *ddl) TransactionEnded(open bool) {
	if p := d.pending; p != nil {
		p.uncommitted.Announce(p.lib.ChangedByClient)
	}
	d.Concluded(open)
}

// Concluded is called after each response that has not ended a transaction. If
// no transaction is open, it clears the uncommitted changes.
func (d *ddl) Concluded(open bool) {
	if p := d.pending; p != nil && !open {
		p.uncommitted, p.changesCode = nil, false
	}
}

// AwaitAnnounced waits briefly until the other nodes know of the client's committed code changes,
// because the application's next request may reach another node. It also clears the pending DDL.
// While changes are uncommitted, it does nothing.
func (d *ddl) AwaitAnnounced() {
	p := d.pending
	if p == nil || len(p.uncommitted) > 0 {
		return
	}
	d.pending = nil
	if p.lib.AwaitAnnounced != nil {
		p.lib.AwaitAnnounced()
	}
}
