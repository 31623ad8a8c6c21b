package clientstate

import (
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
)

// Each #table of a client is either saved or in use. A table in use has a pin, and only the backend has its rows. A
// saved table has no pin, and its copy counts even if the backend has it too. It comes into use once a request that may
// change it has run.

// TableUse is what a request needs of its client's #tables.
type TableUse struct {
	statement.TableReach
	Needed statement.TableNames // the request must not run without them
	Early  statement.TableNames // they are restored too, unless a transaction is already open
	Makes  bool                 // the request's own text creates or drops a table
}

// OwnTables moves the #tables of a client between their copy and its backend. The client must have a record of Tables.
type OwnTables struct{ s *State }

// OwnTables returns the operations on the client's #tables.
func (s *State) OwnTables() OwnTables { return OwnTables{s} }

// Reach returns what a request with verdict v may do to the tables, apart from its views, functions and synonyms.
func (o OwnTables) Reach(v *statement.Verdict) statement.TableReach {
	return statement.ReachOf(v, &o.s.session)
}

// Copy returns the saved tables, or nil.
func (o OwnTables) Copy() *savedtables.Copy {
	if saved := o.s.SavedTables(); saved != nil {
		return saved.Copy
	}
	return nil
}

// Have reports whether a table with one of the names exists.
func (o OwnTables) Have(names statement.TableNames) bool {
	isNamed := func(p statement.Pin) bool { return p.Reason == statement.TempTable && names.Has(p.Name) }
	return !names.Empty() && (slices.ContainsFunc(o.s.Pins(), isNamed) || slices.ContainsFunc(o.Copy().Names(), names.Has))
}

// Missing returns the saved tables with the given names that the client's backend does not have.
func (o OwnTables) Missing(names statement.TableNames) *savedtables.Copy {
	if names.Empty() {
		return nil
	}
	saved := o.Copy()
	missing, _ := saved.Split(func(name string) bool { return names.Has(name) && !o.onBackend(name) })
	return missing
}

func (o OwnTables) onBackend(name string) bool {
	server := o.s.server
	return server != nil && server.Tables.Copy == o.s.SavedTables().ID && slices.Contains(server.Tables.Present, name)
}

// Saved replaces the pins of the tables in use with their copy. The client's backend still has the tables.
func (o OwnTables) Saved(saved *SavedTables) {
	s, t := o.s, o.s.Tables()
	saved.pins = pinsOf(saved.Copy.Names(), s.session.TakeTables())
	s.server.Tables.Present = slices.Concat(s.server.Tables.Present, saved.Copy.Names())
	o.add(saved)
	t.Proof, t.Listed = o.Copy().Proof(), true
	t.Failure, t.Delay = "", ""
	t.History.Saved()
	s.values.Expect(statement.NeedsRowCount) // the pin would have kept it, even for a first read
	if t.Saved == nil {                      // the pins were for tables that do not exist
		s.DiscardTables()
	}
}

// pinsOf returns one pin for each table, with the table's name.
func pinsOf(tables []string, pins []statement.Pin) []statement.Pin {
	found := make([]statement.Pin, len(tables))
	for i, name := range tables {
		var st statement.State
		st.Pin(statement.TempTable, name, "", time.Time{})
		found[i] = st.Pins()[0]
		if at := slices.IndexFunc(pins, func(p statement.Pin) bool { return strings.EqualFold(p.Name, name) }); at >= 0 {
			found[i].Digest = pins[at].Digest
		}
	}
	return found
}

// add makes more tables saved.
func (o OwnTables) add(more *SavedTables) {
	if old := o.s.SavedTables(); old != nil {
		more.Copy, more.pins = more.Copy.With(old.Copy), slices.Concat(more.pins, old.pins)
		old.Memory.Free()
	}
	o.replace(more)
}

// replace sets the saved tables. Their new ID makes the client's earlier backends stale.
func (o OwnTables) replace(saved *SavedTables) {
	t, left := o.s.Tables(), &o.s.server.Tables
	saved.ID = o.s.login.Policy.TableMemory.NewCopyID()
	saved.Memory.Resize(SavedBytes(saved.Copy)) // no more than its parts have had
	t.Saved, left.Copy = saved, saved.ID
	if saved.Copy.Len() == 0 {
		saved.Memory.Free()
		t.Saved = nil
	}
	if len(left.Present) == 0 && !left.Partial {
		left.Copy = 0
	}
}

// SavedBytes returns the memory that a client needs for a copy, with the pins and records that accompany it.
func SavedBytes(c *savedtables.Copy) int64 {
	const bytesPerTable, bytesPerClient = 256, 384
	return int64(c.Size() + bytesPerTable*c.Len() + bytesPerClient)
}

// Used records a request that has run, before its effects are applied. keep brings all tables that it has needed into use.
func (o OwnTables) Used(use *TableUse, keep bool, now time.Time) {
	s, t, left := o.s, o.s.Tables(), &o.s.server.Tables
	t.Listed = t.Listed && !use.Makes && !use.Unknown
	if left.Marker != "" {
		marked := left.Marked
		o.keepFallback(o.take(func(name string) bool { return slices.Contains(marked, name) }, now), now)
	}
	if t.Saved != nil && !use.Needed.Empty() {
		o.take(func(name string) bool {
			return o.onBackend(name) && (use.Unknown || use.Changed.Has(name) || keep && use.Needed.Has(name))
		}, now)
	}
	for _, f := range t.fallbacks {
		f.noteUse(use)
	}
	s.recordTables()
}

// take brings saved tables into use, and returns their copy and pins.
func (o OwnTables) take(chosen func(name string) bool, now time.Time) (taken SavedTables) {
	s, saved := o.s, o.s.SavedTables()
	rest := &SavedTables{Memory: saved.Memory}
	if taken.Copy, rest.Copy = saved.Copy.Split(chosen); taken.Copy.Len() == 0 {
		return taken
	}
	taken.pins, rest.pins = pinsOf(taken.Copy.Names(), saved.pins), pinsOf(rest.Copy.Names(), saved.pins)
	s.session.ReturnTables(taken.pins, now)
	s.server.Tables.Present = slices.DeleteFunc(slices.Clone(s.server.Tables.Present), chosen)
	s.server.Open.BeganPinned = true
	o.replace(rest)
	return taken
}

// resetIfStale keeps a client from finding an older state of its tables on a backend that it gets back.
func (o OwnTables) resetIfStale(left *serversession.Tables) {
	saved := o.s.SavedTables()
	if left.Revert != "" || left.Partial || left.Copy != 0 && (saved == nil || left.Copy != saved.ID) {
		o.s.server.RequireReset()
	}
}

// AllowRelease says whether the tables in use may stay behind when the open transaction is released.
func (o OwnTables) AllowRelease(allow bool) {
	if t := o.s.Tables(); t != nil {
		t.Yielded = allow && len(t.fallbacks) == 0 && o.s.tablesAreSavable()
	}
}

// MayBeObstructed reports whether any request could leave a state in which the tables cannot be restored without a loss.
func (o OwnTables) MayBeObstructed() bool {
	const pinsAnyRequest = 1<<statement.SessionPooling | 1<<statement.SetOption | 1<<statement.Prepared
	return o.s.parseFailed || o.s.raised&pinsAnyRequest != 0 || o.s.values.ReadsErrorOnServer()
}
