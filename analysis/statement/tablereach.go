package statement

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

// The limits of a TableReach. Beyond them, it covers every table.
const (
	maxReachedNames   = 64
	maxReachedSources = 256
)

// TablesOfCursors is a name that stands for the tables on which earlier requests have declared cursors.
const TablesOfCursors = "#\x00"

// TableReach describes what a request, or a module, may do to its session's #tables. It includes the procedures and
// triggers that may run.
type TableReach struct {
	// Unknown means that any table may be used and changed, although nothing shows that one is.
	Unknown bool
	Named   TableNames
	// The following are subsets of Named.
	Changed       TableNames
	Emptied       TableNames // by DROP or TRUNCATE, which also discards an identity counter
	AfterRollback TableNames // the tables that may be used after a ROLLBACK
	// SilentAfterRollback has those of them whose absence there might not end the request with error 208, as in a test of
	// OBJECT_ID or a DROP. It may also have TablesOfCursors, and has all tables if such a use may not name its table.
	SilentAfterRollback TableNames

	silent    TableNames // like SilentAfterRollback, anywhere in the code
	sources   []string   // see Sources; each has a database, a schema and a name, with a zero between them
	calls     []string   // see Calls; in the same form
	rollsBack bool       // the caller may continue after a ROLLBACK
	aborts    bool       // a trigger may roll back, after which only a CATCH block runs
}

// TableNames is a set of names of #tables. It has every name that a collation could consider equal to one of its own.
type TableNames struct {
	sorted []string // in lower case; never modified
	all    bool
}

// AllTables has every name.
func AllTables() TableNames { return TableNames{all: true} }

// TablesNamed returns a set with the given names.
func TablesNamed(names ...string) (n TableNames) {
	for _, name := range names {
		key, isASCII := tableKey(name)
		n = n.With(TableNames{sorted: []string{key}, all: !isASCII})
	}
	return n
}

func tableKey(name string) (key string, isASCII bool) {
	return strings.ToLower(strings.TrimRight(name, " ")), utf8.RuneCountInString(name) == len(name)
}

// Empty reports whether the set has no name.
func (n TableNames) Empty() bool { return !n.all && len(n.sorted) == 0 }

// All reports whether the set has every name.
func (n TableNames) All() bool { return n.all }

// Has reports whether one of the names may mean the table.
func (n TableNames) Has(table string) bool {
	if n.all || len(n.sorted) == 0 {
		return n.all
	}
	key, isASCII := tableKey(table)
	return !isASCII || slices.Contains(n.sorted, key)
}

// With returns the union of two sets.
func (n TableNames) With(o TableNames) TableNames {
	n.sorted = sortedUnion(n.sorted, o.sorted)
	if n.all || o.all || len(n.sorted) > maxReachedNames {
		return AllTables()
	}
	return n
}

func (n TableNames) same(o TableNames) bool {
	return n.all == o.all && slices.Equal(n.sorted, o.sorted)
}

// sortedUnion modifies neither list, but may return one of them.
func sortedUnion(a, b []string) []string {
	isNew := func(s string) bool { _, found := slices.BinarySearch(a, s); return !found }
	switch {
	case len(a) == 0:
		return b
	case !slices.ContainsFunc(b, isNew):
		return a
	}
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Sources returns the names that may be views, functions or synonyms. Their definitions remain to be checked.
func (t *TableReach) Sources() iter.Seq[readonly.Object] {
	return objectsOf(t.sources, readonly.Selects)
}

// Calls returns the procedures that a request calls itself. The reach is wrong if they have changed since they were read.
func (t *TableReach) Calls() iter.Seq[readonly.Object] { return objectsOf(t.calls, readonly.Calls) }

func objectsOf(names []string, a readonly.Access) iter.Seq[readonly.Object] {
	return func(yield func(readonly.Object) bool) {
		for _, name := range names {
			o := readonly.Object{Access: a}
			o.Database, name, _ = strings.Cut(name, "\x00")
			o.Schema, o.Name, _ = strings.Cut(name, "\x00")
			if !yield(o) {
				return
			}
		}
	}
}

// reachKey returns the name in the form of TableReach.sources.
func (n ObjectName) reachKey() string {
	key := append(make([]byte, 0, 2*maxSysname), n.Database...)
	key = append(append(key, 0, 0), n.Schema...)
	return tds.DecodeUTF16(append(append(key, 0, 0), n.Name...))
}

// addCall records a call of a user procedure. t may be nil.
func (t *TableReach) addCall(o ObjectName) {
	if t != nil {
		t.add(&TableReach{calls: []string{o.reachKey()}})
	}
}

// addSource records a name that the text may query or write. t may be nil.
func (t *TableReach) addSource(o ObjectName, inModule, inKnownDatabase bool) {
	if t == nil || t.Unknown || equalsWord(o.Database, "tempdb") { // tableScan has judged such a name
		return
	}
	if inModule && len(o.Schema) == 0 {
		o.Schema = []byte(anyName)
	}
	source := o.reachKey()
	t.add(&TableReach{sources: []string{source}, Unknown: !inKnownDatabase || strings.Count(source, "\x00") != 2})
}

// setUnknown accepts a nil t.
func (t *TableReach) setUnknown() {
	if t != nil {
		t.Unknown = true
		t.sources = nil
		t.calls = nil
	}
}

// add makes t the union of both. o may be nil.
func (t *TableReach) add(o *TableReach) {
	if o == nil {
		return
	}
	t.Named, t.Changed = t.Named.With(o.Named), t.Changed.With(o.Changed)
	t.Emptied, t.AfterRollback = t.Emptied.With(o.Emptied), t.AfterRollback.With(o.AfterRollback)
	t.silent = t.silent.With(o.silent)
	t.SilentAfterRollback = t.SilentAfterRollback.With(o.SilentAfterRollback)
	t.rollsBack, t.aborts = t.rollsBack || o.rollsBack, t.aborts || o.aborts
	t.sources, t.calls = sortedUnion(t.sources, o.sources), sortedUnion(t.calls, o.calls)
	if t.Unknown || o.Unknown || len(t.sources)+len(t.calls) > maxReachedSources {
		t.setUnknown()
	}
}

// inDatabase returns the reach of a module of the given database, as its caller sees it.
func (t TableReach) inDatabase(database []byte) TableReach {
	if name := tds.DecodeUTF16(database); name != "" {
		t.sources = slices.Clone(t.sources)
		for i, source := range t.sources {
			if source[0] == 0 {
				t.sources[i] = name + source
			}
		}
		slices.Sort(t.sources)
		t.sources = slices.Compact(t.sources)
	}
	return t
}

// joinReaches returns the union for a Module, which is nil if it is empty.
func joinReaches(a, b *TableReach) *TableReach {
	var t TableReach
	t.add(a)
	t.add(b)
	t.Changed = t.Named // a deployment may have made the code write, before the node has noticed
	if t.same(nil) {
		return nil
	}
	return new(t)
}

// same accepts nil for an empty reach, like size.
func (t *TableReach) same(o *TableReach) bool {
	var none TableReach
	t, o = cmp.Or(t, &none), cmp.Or(o, &none)
	sameNames := t.Named.same(o.Named) && t.Changed.same(o.Changed) && t.Emptied.same(o.Emptied) && t.AfterRollback.same(o.AfterRollback)
	sameSilent := t.silent.same(o.silent) && t.SilentAfterRollback.same(o.SilentAfterRollback)
	return sameNames && sameSilent && t.Unknown == o.Unknown && t.rollsBack == o.rollsBack && t.aborts == o.aborts && slices.Equal(t.sources, o.sources)
}

func (t *TableReach) size() int {
	const fixedBytes, stringBytes = 200, 16
	if t == nil {
		return 0
	}
	n := fixedBytes
	for _, s := range slices.Concat(t.sources, t.Named.sorted, t.Emptied.sorted, t.AfterRollback.sorted, t.silent.sorted, t.SilentAfterRollback.sorted) {
		n += stringBytes + len(s)
	}
	return n
}

// ownReach returns what the request may do to #tables. Without Judge.FollowsTables, that is unknown.
func ownReach(v *Verdict) (t TableReach) {
	t.add(v.tables)
	has := func(reasons ...Reason) bool {
		return slices.ContainsFunc(v.events, func(e event) bool { return slices.Contains(reasons, e.reason) })
	}
	hasGap := has(UnseenCode, NotUnderstood, TooLong)
	runsOtherCode := v.tranNames.unknownCode || len(v.unread) > 0 || v.Effects&Private != 0 || !v.reads.withCode && v.Effects&Writes != 0
	if v.tables == nil || !v.reads.complete || hasGap || runsOtherCode || v.Effects&(Resets|Bulk|Cut) != 0 {
		t.setUnknown()
	}
	if v.RunsUnreadableCode() || has(NotUnderstood, TooLong) { // it may roll back, and then continue
		t.SilentAfterRollback = AllTables()
	}
	if v.Settings.mayBeInTempdb() || v.initial.mayBeInTempdb() {
		t.setUnknown()
	}
	if v.Effects&(exposesTempdb|usesTextPointer|OpensCursor) != 0 { // the client may keep something that refers to the tables
		t.Changed = t.Named
	}
	return t
}

// ReachOf returns what a request may do to the client's #tables, with the triggers that its API cursors may fire.
func ReachOf(v *Verdict, st *State) TableReach {
	t := ownReach(v)
	if v.cursor.writes {
		m := cmp.Or(st.cursorTriggers, unknownCursor())
		t.add(m.tables)
		if m.tranNames.unknownCode || len(m.unread) > 0 {
			t.setUnknown()
		}
	}
	return t
}

// MayMissSilently returns TableReach.SilentAfterRollback for a request that cannot be analyzed again. code supplies the
// modules that have been read since the analysis, and returns nil for others. They may run in any order.
func MayMissSilently(v *Verdict, code func(Reference) *Module) TableNames {
	t := ownReach(v)
	for _, ref := range v.unread {
		m := code(ref)
		if m == nil || m.tranNames.unknownCode || len(m.unread) > 0 {
			return AllTables()
		}
		t.add(m.tables)
		if m.tables != nil {
			t.silent = t.silent.With(m.tables.Named)
		}
	}
	if len(v.unread) > 0 && t.rollsBack {
		return t.SilentAfterRollback.With(t.silent)
	}
	return t.SilentAfterRollback
}

// MayFireTriggers reports whether the request may write. A cursor on a plain query writes only in a later request.
func MayFireTriggers(v *Verdict) bool {
	onlyQueries := v.ReadsOrLocks() && !v.reads.Footprint.Has(readonly.Calls) && !v.cursor.writes
	onlyOpensCursor := v.Effects&OpensCursor != 0 && onlyQueries
	return v.Effects&Writes != 0 && !onlyOpensCursor
}

// withSourcesOf returns the triggers of a cursor, with the names in the request that has opened it. A write through the
// cursor names no table. t may be nil.
func withSourcesOf(t *TableReach, triggers *Module) *Module {
	if t == nil {
		return triggers
	}
	with := *triggers
	with.tables = joinReaches(triggers.tables, &TableReach{sources: t.sources})
	return &with
}

// MakesTables reports whether the request's own text creates or drops a temporary object.
func MakesTables(v *Verdict) bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == TempTable })
}

// DeclaresCursor reports whether the request may leave a new cursor.
func DeclaresCursor(v *Verdict) bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == Cursor && e.kind != pinEnded && e.kind != pinMayHaveEnded })
}

// MayObstructRestore reports whether the request may leave session state in which saved tables cannot be restored.
func MayObstructRestore(v *Verdict) bool {
	harmless := SetOf(TempTable, GlobalTemp, Cursor, Prepared, AppLock, Transaction, SPID, SessionContext, RandSeed, XMLDocument, OpenKey)
	obstructs := func(e event) bool {
		return (e.kind == pinMade || e.kind == pinTransient || e.kind == pinWithStatus) && !harmless.Has(e.reason)
	}
	return slices.ContainsFunc(v.events, obstructs) || !v.Settings.Executes() || (v.Settings.Unfollowed()|v.Changes()).Unreadable()&^survivesScope != 0
}
