package clientstate

import (
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/namehabits"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
)

// fallback is the copy of tables that one restore has created inside a transaction; see tablefallback.go in package txpool.
type fallback struct {
	SavedTables
	marker string
	// A rollback keeps identity counters, so they are read after each request that may advance them.
	counted  []string // the tables whose counters are followed
	counters map[string]string
	advanced bool // a request may have advanced them since
}

// keepFallback keeps a copy until CheckFallbacks has seen the end of the transaction. The marker's pin keeps the backend
// until then, even if the client drops its tables.
func (o OwnTables) keepFallback(taken SavedTables, now time.Time) {
	t, left := o.s.Tables(), &o.s.server.Tables
	f := &fallback{SavedTables: taken, marker: left.Marker, counted: taken.Copy.Counted(), counters: map[string]string{}}
	f.Memory = o.s.login.Policy.TableMemory.Reserve()
	f.Memory.Resize(SavedBytes(f.Copy))
	t.fallbacks, t.Listed = append(t.fallbacks, f), false
	left.Marker, left.Marked = "", nil
	o.s.session.PinMarker(f.marker, now)
}

func (f *fallback) noteUse(use *TableUse) {
	f.counted = slices.DeleteFunc(f.counted, use.Emptied.Has) // a rollback brings back the earlier counter
	f.advanced = f.advanced || slices.ContainsFunc(f.counted, func(name string) bool { return use.Unknown || use.Changed.Has(name) })
}

// Fallbacks returns the tables that a rollback would remove from the backend. It may return nil.
func (o OwnTables) Fallbacks() (all *savedtables.Copy) {
	for _, f := range o.s.Tables().fallbacks {
		all = all.With(f.Copy)
	}
	return all
}

// CanCheckFallbacks reports whether the client has a fallback, and its backend would answer a query.
func (o OwnTables) CanCheckFallbacks() bool {
	s, t := o.s, o.s.Tables()
	return t != nil && len(t.fallbacks) > 0 && s.server != nil && s.session.Settings.Executes() && !s.PinnedBy(statement.BulkLoad)
}

// FallbacksAreStale reports whether CheckFallbacks is useful even before a request that needs no table.
func (o OwnTables) FallbacksAreStale() bool {
	return !o.s.machine.Open() || slices.ContainsFunc(o.s.Tables().fallbacks, func(f *fallback) bool { return f.advanced })
}

// CheckFallbacks frees the fallbacks after a commit. After a rollback, even to a savepoint, their tables are saved again.
func (o OwnTables) CheckFallbacks(server *query.Prober) error {
	s, t := o.s, o.s.Tables()
	if _, err := s.values.SaveAll(&s.server.Values, server, s.machine.Transaction()); err != nil {
		return err
	}
	for _, f := range slices.Clone(t.fallbacks) {
		if err := o.check(f, server); err != nil {
			return err
		}
	}
	return nil
}

func (o OwnTables) check(f *fallback, server *query.Prober) error {
	s, t := o.s, o.s.Tables()
	found, err := server.Marker(f.marker, f.counted, &s.session.Settings, s.machine.Transaction())
	if err != nil {
		return err
	}
	if found.Exists && found.InTransaction {
		for i, name := range f.counted {
			if last := found.Counters[i]; last != "" {
				f.counters[name] = last
			}
		}
		f.advanced = false
		return nil
	}
	t.fallbacks = slices.DeleteFunc(t.fallbacks, func(other *fallback) bool { return other == f })
	s.session.Release(statement.TempTable, f.marker)
	if found.Exists {
		f.Memory.Free()
		return server.DropTable(f.marker, &s.session.Settings) // after an error, the next save drops it
	}
	for _, name := range f.Copy.Names() {
		s.session.Release(statement.TempTable, name)
	}
	f.Copy = f.Copy.WithCounters(f.counters)
	o.add(&f.SavedTables)
	return nil
}

// NoteUseAfterRollback records for all clients of the bucket that a request may use these tables after a ROLLBACK.
func (o OwnTables) NoteUseAfterRollback(used statement.TableNames) {
	if used.Empty() {
		return
	}
	names := o.Copy().Names()
	for _, p := range o.s.Pins() {
		if p.Reason == statement.TempTable {
			names = append(names, p.Name)
		}
	}
	for _, name := range names {
		if used.Has(name) {
			o.s.login.Policy.Habits.tablesAfterRollback.Add(strings.ToLower(name), 1)
		}
	}
}

// UsedAfterRollback reports whether NoteUseAfterRollback has recorded the table for any client.
func (o OwnTables) UsedAfterRollback(table string) bool {
	return o.s.login.Policy.Habits.tablesAfterRollback.Of(strings.ToLower(table)) != 0
}

// ExpectHiddenUses records for the whole fleet that the client's application may use any table after a ROLLBACK. The client
// need not have tables.
func (o OwnTables) ExpectHiddenUses() {
	o.s.learn(namehabits.WithTables(o.s.login.Key.AppName), namehabits.Habit{Tables: true})
}

// HasHiddenUses reports whether ExpectHiddenUses has been called for any client of the application.
func (o OwnTables) HasHiddenUses() bool {
	return o.s.login.Policy.Habits.names().Of(namehabits.WithTables(o.s.login.Key.AppName)).Tables
}

// Dropped reports whether the open transaction has dropped the table.
func (o OwnTables) Dropped(table string) bool {
	return slices.ContainsFunc(o.s.Pins(), func(p statement.Pin) bool {
		return p.Reason == statement.TempTable && p.Dropped() && strings.EqualFold(p.Name, table)
	})
}
