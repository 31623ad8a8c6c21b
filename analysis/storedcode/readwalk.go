package storedcode

import (
	"cmp"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
)

// Limits on the code that one name of a request leads to.
const (
	maxWalkNames      = 512
	maxWalkProcedures = 32
)

// requestMode says which missing footprints a walk requests.
type requestMode uint8

const (
	requestNothing requestMode = iota
	requestCalls               // only those of procedures; the walk ignores all other names
	requestAll
)

// nameUse is a name together with the schema of the module that contains it, or "" for a request.
type nameUse struct {
	readonly.Object
	moduleSchema string
	impersonated bool // a module on the path to the name may run as another user
}

// readWalk follows a name through the cached footprints.
type readWalk struct {
	read nameRead
	mode requestMode
	seen []nameUse
	// lookUpAfter, unless it is zero, means that every further name needs a lookup that was sent after this time.
	lookUpAfter time.Time

	firstObstacle
	module          string   // the object that has the obstacle
	unknown         bool     // a lookup has no result yet
	refused         bool     // a lookup could not read some code, which prevents the release; a later lookup may succeed
	inSourceList    bool     // a source list has one of the names
	tempTables      bool     // a definition may depend on the session's #tables
	unreadDatabases []string // the databases whose catalogs lack a footprint
	pending         progress
	procedures      []usedModule // for the server to confirm
	sources         []usedModule // views, functions and synonyms, also for the server to confirm

	undo *undoFindings // nil except for Client.Undo
}

type usedModule struct {
	name readonly.Object
	code *footprint
}

func (p nameRead) walk(mode requestMode, full bool) readWalk {
	w := readWalk{read: p, mode: mode, firstObstacle: firstObstacle{full: full}}
	w.visit(nameUse{Object: p.Object}, p.view.place.Database)
	return w
}

// incomplete reports whether the result depends on a lookup.
func (w *readWalk) incomplete() bool { return w.unknown && !w.settled() }

// visit follows a name that is used in the given database.
func (w *readWalk) visit(name nameUse, database string) {
	name.Database = cmp.Or(name.Database, database)
	called := name.Access == readonly.Calls
	if len(w.seen) == maxWalkNames || len(w.procedures) > maxWalkProcedures || called && name.Schema == statement.AnyName {
		w.noteIn(readonly.UnreadableCode, name)
		return
	}
	if w.settled() || w.mode == requestCalls && !called || slices.Contains(w.seen, name) {
		return
	}
	w.seen = append(w.seen, name)
	view := w.read.view.forDatabase(name.Database)
	unlock := view.lib.lock()
	objects, known := w.find(view, name)
	c := view.current.Load()
	if !called {
		w.noteUnchecked(objects, c.turn.confirmed)
	}
	if w.awaitsCheckForUndo(view, name) && known == codeRead {
		known = codeUnknown
	}
	unconfirmed := c.databases[""].isPollable() && !c.turn.confirmed.After(w.read.ended)
	if known == codeHidden && w.mode == requestAll { // a permission may have changed since
		w.renew(view, view.lib.now())
	}
	unlock()
	if known != codeRead {
		w.unreadDatabases = append(w.unreadDatabases, name.Database)
	}
	switch {
	case known == codeUnknown:
		w.unknown = true
	case known == codeHidden:
		w.refused = true
		w.noteIn(readonly.UnreadableCode, name)
	case name.Access.Writes():
		w.visitWritten(name, objects)
	case called:
		w.visitCall(view, name, objects)
	default: // without a schema, any of the objects may be meant
		for i, o := range objects {
			switch {
			case o.kind == "U":
			case w.read.wasPlain && o.modifiedAfter.After(w.read.ended): // an earlier walk has seen the version that ran
				continue
			case !w.read.wasPlain && o.modifiedAfter.After(w.read.firstUse) && !w.read.wasMissing(name.Name):
				w.noteIn(readonly.CodeUnconfirmed, name)
			case unconfirmed:
				w.sources = append(w.sources, usedModule{name.Object, &objects[i]})
			}
			w.visitUses(&objects[i], name)
		}
	}
}

// noteUnchecked records the modules that have changed since the last check. They may name objects that the source list
// lacks. A lookup of those names is much quicker than a check, for which every reader of a deployed view would keep its backend.
func (w *readWalk) noteUnchecked(objects []footprint, checked time.Time) {
	for i := range objects {
		if o := &objects[i]; o.kind != "U" && o.modifiedAfter.After(checked) && o.modifiedBefore.After(w.lookUpAfter) {
			w.lookUpAfter = o.modifiedBefore
		}
	}
}

// visitCall follows the procedure that a name probably resolves to. The server verifies that choice
// later (callCondition).
func (w *readWalk) visitCall(view *View, name nameUse, objects []footprint) {
	schema, written := name.moduleSchema, name
	if known := view.schema.Load(); known != nil && schema == "" {
		schema = *known
	}
	i := slices.IndexFunc(objects, func(o footprint) bool { return o.schema == cmp.Or(schema, "dbo") })
	if len(objects) == 0 || i < 0 && name.Schema == "" && name.moduleSchema != "" {
		w.noteIn(readonly.UnreadableCode, name)
		return
	}
	o := &objects[max(i, 0)]
	name.Schema = cmp.Or(name.Schema, name.moduleSchema)
	w.procedures = append(w.procedures, usedModule{name.Object, o})
	w.visitUses(o, name)
	if o.modifiedBefore.After(w.read.firstUse) { // an earlier version may have run, and written
		w.noteIn(readonly.CodeUnconfirmed, name)
	}
	if w.undo != nil && len(objects) > 1 { // no confirmation follows, so the name may mean any of them
		w.visitCall(view, written, slices.Delete(slices.Clone(objects), max(i, 0), max(i, 0)+1))
	}
}

// visitUses follows the names in o, which is the object that the name "from" resolves to.
func (w *readWalk) visitUses(o *footprint, from nameUse) {
	if o.hazards&readonly.ReadsSPID != 0 && !w.read.spidSilenced {
		w.noteIn(readonly.SessionID, from)
	}
	w.noteIn(o.obstacle, from)
	w.hazards |= o.hazards
	w.beyondLocks = w.beyondLocks || o.beyondLocks
	w.tempTables = w.tempTables || o.tempTables
	if w.undo != nil {
		w.visitUndo(o, from)
	}
	for _, name := range o.uses {
		next := nameUse{name, o.schema, from.impersonated || o.impersonates}
		if name.Schema != statement.AnyName || next.impersonated || o.kind == "SN" && name.Access == readonly.Calls {
			w.visit(next, from.Database)
			continue
		}
		next.Schema = ""
		for _, next.moduleSchema = range o.schemasFor(from) {
			w.visit(next, from.Database)
		}
	}
}

// schemasFor returns the schemas in which to look up a name that the client's own login resolves; ""
// is its default schema. The server's rule for a synonym's base object is not documented, so the
// schemas of the synonym and of the module that names it count too. Every lookup includes dbo.
func (o *footprint) schemasFor(from nameUse) []string {
	schemas := []string{""}
	if o.kind == "SN" {
		schemas = append(schemas, from.moduleSchema, o.schema)
	}
	return slices.DeleteFunc(schemas, func(home string) bool { return home == "dbo" })
}

// find returns the objects behind a name. If they are not known, it requests the next stage: a check, the
// source list, the default schema or the definitions. The caller holds the library's lock.
func (w *readWalk) find(v *View, name nameUse) ([]footprint, knowledge) {
	c, last := v.attach(), w.read.lastUse
	if !c.usableAt(last.event) {
		w.submit(v, &c.read)
		return nil, codeUnknown
	}
	home, resolved := name.moduleSchema, true
	if home == "" && name.Schema == "" {
		home, resolved = v.defaultSchema(c.names.Load())
	}
	l := newLookup(statement.Reference{Schema: name.Schema, Name: name.Name}, home)
	l.kind = callFootprints
	names, notBefore := dependencies{}.with(l), w.read.refutedAt
	switch {
	case name.Access.Writes(): // checks see neither identity columns nor sequences in defaults
		l.kind, notBefore = writeFootprints, w.read.firstUse.Add(-uncheckedLifetime)
	case name.Access != readonly.Calls:
		s := c.ensureSources()
		list, encoded := s.list, utf16Of(name.Name)
		listed := list.has(encoded)
		w.inSourceList = w.inSourceList || listed
		w.renew(v, last)
		switch {
		case !s.validAt(last, uncheckedLifetime):
			return nil, codeUnknown
		case list.refused:
			return nil, codeHidden
		case !listed && w.lookUpAfter.IsZero() && !s.changed.affect(names, math.MaxUint64):
			return nil, codeRead
		case last.at.Sub(c.turn.confirmed) >= uncheckedLifetime:
			return nil, codeUnknown
		}
		l.kind = queryFootprints
		if w.lookUpAfter.After(notBefore) {
			notBefore = w.lookUpAfter
		}
		if list.tables.Has(encoded) && list.ended.After(notBefore) {
			notBefore = list.ended // an earlier lookup may have left out security predicates
		}
	}
	switch {
	case c.objects.pending.affect(names, last.event):
		c.objects.awaitedEvent = max(c.objects.awaitedEvent, last.event)
		w.submit(v, &c.read)
	case !c.databases[""].canViewDefinitions:
		return nil, codeHidden
	case !resolved:
		w.submit(v, &v.schemaTask)
	default:
		return w.load(v, l, notBefore)
	}
	return nil, codeUnknown
}

// load returns the cached result of a lookup, unless its query was sent before notBefore. Without a
// result, it requests the lookup if the walk's mode allows.
func (w *readWalk) load(v *View, l lookup, notBefore time.Time) ([]footprint, knowledge) {
	c := v.current.Load()
	switch e := c.entries[l.key()]; {
	case e == nil, e.module == nil:
	case e.footprints == nil:
		return nil, codeHidden
	case e.footprints.readAt.Before(notBefore):
		e.evict()
	default:
		c.lib.part.touch(&e.slot)
		c.lib.part.touch(&c.slot)
		return e.footprints.objects, codeRead
	}
	if w.mode != requestNothing && c.needsLookup(l, time.Now()) {
		c.want(wantedRef{view: v, footprints: l})
		w.submit(v, &c.read)
	}
	return nil, codeUnknown
}

// renew requests a new check and a new source list, each only if the previous one is outdated or about to expire at m.
func (w *readWalk) renew(v *View, m moment) {
	c := v.current.Load()
	if w.mode != requestAll {
		return
	}
	if !c.usableAt(m.event) || m.at.Sub(c.turn.confirmed) >= sourcesRenewalAge || c.recheckDue(m.at) {
		c.checkDue = c.checkDue || !c.read.running()
		w.submit(v, &c.read)
	}
	if s := c.ensureSources(); !s.validAt(m, sourcesRenewalAge) {
		w.submit(v, &s.task)
	}
}

func (w *readWalk) submit(v *View, t *task) {
	if w.mode != requestNothing {
		v.use(nil)
		w.pending = w.pending.or(v.lib.submit(t, requested))
	}
}
