package storedcode

import (
	"math"

	"sluice.internal/sluice.git/analysis/statement"
)

// Replacements is the code that a client has altered or dropped since an unread call. A later lookup does not show
// the version that ran. The zero value is empty.
type Replacements struct {
	objects pendingChanges
	tables  pendingChanges // tables that may have lost their triggers
	// These mean that the names of such objects are not known.
	procedures, triggers, anyTable bool
}

// Add records the changes of a request.
func (r *Replacements) Add(v *statement.Verdict) {
	objects, named := v.ChangedObjects()
	if !named {
		r.anyTable = true
		r.procedures, r.triggers = r.procedures || v.ReplacesProcedures(), r.triggers || v.ReplacesTriggers()
	}
	for _, o := range objects {
		e := objectEvent{objectKey: newObjectKey(o.Schema, o.Name)}
		switch {
		case o.Removes && len(r.tables.events) == maxPending:
			r.anyTable = true
		case o.Removes:
			r.tables.add(e)
		case !v.ReplacesCode():
		case len(r.objects.events) == maxPending:
			r.procedures, r.triggers = true, true
		default:
			r.objects.add(e)
		}
	}
}

// removeTriggers reports whether c has written to a table whose triggers may be gone with it.
func (r *Replacements) removeTriggers(c Call) bool {
	table := dependencies{newObjectKey(c.Ref.Schema, c.Ref.Name)}
	removesTables := r.anyTable || r.tables.events != nil
	return c.fires && (r.tables.affect(table, math.MaxUint64) || removesTables && !c.hasTriggers())
}

// Affect reports whether c may have run other code than its current summary m describes.
func (r *Replacements) Affect(c Call, m *statement.Module) bool {
	switch {
	case c.Ref.Queried:
		return false
	case r.triggers, r.procedures && m != noEffectSummary, r.removeTriggers(c):
		return true
	case r.objects.events == nil:
		return false
	}
	v, ref := c.view.forDatabase(c.Ref.Database), c.Ref
	defer v.lib.lock()()
	catalog, schema := v.current.Load(), ""
	if n := catalog.names.Load(); n != nil {
		schema, _ = v.defaultSchema(n)
	}
	ref.Database = ""
	l := newLookup(ref, schema)
	cached := catalog.cached([]byte(l.key()))
	if cached.module == nil && m != noEffectSummary { // its dependencies were just evicted
		return true
	}
	return r.objects.affect(dependencies{}.with(l), math.MaxUint64) || r.objects.affect(cached.dependencies, math.MaxUint64)
}
