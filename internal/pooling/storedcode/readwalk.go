package storedcode

import (
	"cmp"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/pooling/readonly"
)

// Limits on the code that one name of a request leads to.
const (
	maxWalkNames      = 512
	maxWalkProcedures = 32
)

// walkPurpose says which missing footprints a walk requests.
type walkPurpose uint8

const (
	requestNothing walkPurpose = iota
	requestCalls               // the walk also ignores all other names
	requestAll
)

// use is a name together with the schema of the module that contains it, or "" for a request.
type use struct {
	readonly.Object
	home      string
	otherUser bool // of any footprint that has led to the name
}

// readWalk follows a name through the cached footprints.
type readWalk struct {
	read    read
	purpose walkPurpose
	seen    []use

	obstacleSearch
	unknown    bool     // a lookup has no result yet
	refused    bool     // the obstacle is a lookup that has read nothing, which a later one may do
	listed     bool     // a source list has one of the names
	unread     []string // the databases whose catalogs lack a footprint
	pending    progress
	procedures []calledProcedure // for the server to confirm
}

type calledProcedure struct {
	name readonly.Object
	code *footprint
}

func (p read) walk(purpose walkPurpose, full bool) readWalk {
	w := readWalk{read: p, purpose: purpose, obstacleSearch: obstacleSearch{full: full}}
	w.visit(use{Object: p.Object}, p.view.place.Database)
	return w
}

// incomplete reports whether the result depends on a lookup.
func (w *readWalk) incomplete() bool { return w.unknown && !w.ended() }

// visit follows a name that is used in the given database.
func (w *readWalk) visit(name use, database string) {
	name.Database = cmp.Or(name.Database, database)
	called := name.Access == readonly.Calls
	if len(w.seen) == maxWalkNames || len(w.procedures) > maxWalkProcedures || called && name.Schema == statement.AnyName {
		w.note(readonly.UnreadableCode)
		return
	}
	if w.ended() || w.purpose == requestCalls && !called || slices.Contains(w.seen, name) {
		return
	}
	w.seen = append(w.seen, name)
	view := w.read.view.forDatabase(name.Database)
	unlock := view.lib.lock()
	objects, known := w.find(view, name)
	if known == codeHidden && w.purpose == requestAll { // a permission may have changed since
		w.renew(view, view.lib.now())
	}
	unlock()
	if known != codeRead {
		w.unread = append(w.unread, name.Database)
	}
	switch {
	case known == codeUnknown:
		w.unknown = true
	case known == codeHidden:
		w.refused = true
		w.note(readonly.UnreadableCode)
	case called:
		w.visitCall(view, name, objects)
	default: // without a schema, any of the objects may be meant
		for i, o := range objects {
			if o.kind != "U" && o.modifiedAfter.After(w.read.first) && !w.read.wasMissing(name.Name) {
				w.note(readonly.CodeUnconfirmed)
			}
			w.enter(&objects[i], name)
		}
	}
}

// visitCall follows the procedure that a name probably means. The server's confirmation proves that it does.
func (w *readWalk) visitCall(view *View, name use, objects []footprint) {
	schema := name.home
	if known := view.schema.Load(); known != nil && schema == "" {
		schema = *known
	}
	i := slices.IndexFunc(objects, func(o footprint) bool { return o.schema == cmp.Or(schema, "dbo") })
	if len(objects) == 0 || i < 0 && name.Schema == "" && name.home != "" {
		w.note(readonly.UnreadableCode)
		return
	}
	o := &objects[max(i, 0)]
	name.Schema = cmp.Or(name.Schema, name.home)
	w.procedures = append(w.procedures, calledProcedure{name.Object, o})
	w.enter(o, name)
	if o.modifiedBefore.After(w.read.first) { // an earlier version may have run, and written
		w.note(readonly.CodeUnconfirmed)
	}
}

// enter follows the names in the object that the name "from" means.
func (w *readWalk) enter(o *footprint, from use) {
	w.note(o.obstacle)
	for _, name := range o.uses {
		next := use{name, o.schema, from.otherUser || o.otherUser}
		if name.Schema != statement.AnyName || next.otherUser || o.kind == "SN" && name.Access == readonly.Calls {
			w.visit(next, from.Database)
			continue
		}
		next.Schema = ""
		for _, next.home = range o.homes(from) {
			w.visit(next, from.Database)
		}
	}
}

// homes returns where a name is looked up if its schema depends on the user, and that is the client's
// login. It resolves as in a request. The server's rule for a synonym's base object is not documented, so
// the schemas of the synonym and of the module that names it count too. Every lookup includes dbo.
func (o *footprint) homes(from use) []string {
	homes := []string{""}
	if o.kind == "SN" {
		homes = append(homes, from.home, o.schema)
	}
	return slices.DeleteFunc(homes, func(home string) bool { return home == "dbo" })
}

// find returns the objects behind a name. If they are not known, it requests the next stage: a check, the
// source list, the default schema or the definitions. The caller holds the library's lock.
func (w *readWalk) find(v *View, name use) ([]footprint, knowledge) {
	c, last := v.attach(), w.read.last
	if !c.usableAt(last.event) {
		w.submit(v, &c.read)
		return nil, codeUnknown
	}
	home, resolved := name.home, true
	if home == "" && name.Schema == "" {
		home, resolved = v.defaultSchema(c.names.Load())
	}
	l := newLookup(statement.Reference{Schema: name.Schema, Name: name.Name}, home)
	l.kind = callFootprints
	names, notBefore := dependencies{}.with(l), w.read.refuted
	if name.Access != readonly.Calls {
		s := c.useSources()
		list, encoded := s.list, utf16Of(name.Name)
		listed := list.has(encoded)
		w.listed = w.listed || listed
		w.renew(v, last)
		switch {
		case !s.cover(last, uncheckedLifetime):
			return nil, codeUnknown
		case list.refused:
			return nil, codeHidden
		case !listed && !s.changed.affect(names, math.MaxUint64):
			return nil, codeRead
		case last.at.Sub(c.turn.confirmed) >= uncheckedLifetime:
			return nil, codeUnknown
		}
		l.kind = queryFootprints
		notBefore = time.Time{}
		if list.tables.Has(encoded) {
			notBefore = list.ended // an earlier lookup may have left out security predicates
		}
	}
	switch {
	case c.objects.pending.affect(names, last.event):
		c.objects.awaited = max(c.objects.awaited, last.event)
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

// load returns the cached result of a lookup, unless that began before the given time.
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
	if w.purpose != requestNothing && c.needsLookup(l, time.Now()) {
		c.want(wantedRef{view: v, footprints: l})
		w.submit(v, &c.read)
	}
	return nil, codeUnknown
}

// renew requests a check and a source list, where the last one will soon be too old for a read at m.
func (w *readWalk) renew(v *View, m moment) {
	c := v.current.Load()
	if w.purpose != requestAll {
		return
	}
	if !c.usableAt(m.event) || m.at.Sub(c.turn.confirmed) >= sourcesRenewal || c.recheckDue(m.at) {
		c.checkDue = c.checkDue || !c.read.running()
		w.submit(v, &c.read)
	}
	if s := c.useSources(); !s.cover(m, sourcesRenewal) {
		w.submit(v, &s.task)
	}
}

func (w *readWalk) submit(v *View, t *task) {
	if w.purpose != requestNothing {
		v.use(nil)
		w.pending = w.pending.or(v.lib.submit(t, requested))
	}
}
