package storedcode

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// An announcement only decides which requests wait for a check. The check decides which summaries are
// dropped, from what the server reports (objectindex.go).

// These limit the object changes that await a check. Any further change counts as a change of the whole database.
const (
	maxPending = 256
	// maxPendingIndexed applies to a catalog with an index. It allows 1,000 changes per second between two
	// routine checks.
	maxPendingIndexed = 32_768
)

// objectEvent is the change of one object.
type objectEvent struct {
	objectKey
	event uint64
}

// objectTracking is a catalog's record of changes to individual objects. It is written under the library's lock.
type objectTracking struct {
	pending      pendingChanges
	unchecked    atomic.Bool    // pending is not empty; requests read this without the lock
	awaitedEvent uint64         // a request waits for a check of the pending changes up to this event
	index        *objectIndex   // the objects at the last check; may be nil
	overlap      *searchOverlap // nil if the changes during the last search are not known
	checkedAt    time.Duration  // when the last complete check began, since clockStart
}

func (t *objectTracking) full() bool {
	n := len(t.pending.events)
	return n >= maxPendingIndexed || n >= maxPending && t.index == nil
}

// Apply records a change. Later requests that depend on it do not rely on cached summaries until a check
// has confirmed them.
func (l *Library) Apply(change Change) {
	if !change.Named || change.Database == AnyDatabase {
		l.Changed(change.Database)
		return
	}
	size, _ := l.pool()
	defer l.lock()()
	l.forEachCatalog(change.Database, func(c *catalog) {
		switch reach := c.reachOf(change); {
		case reach == reachesNothing:
			c.read.retryNow() // the DDL may have released a lock
		case reach == reachesAll, size == 1, c.objects.full(): // a pool of one reads code in advance
			c.recordChange(l.events.Add(1))
		default:
			e := objectEvent{newObjectKey(change.Object.Schema, change.Object.Name), l.events.Add(1)}
			c.objects.pending.add(e)
			c.objects.unchecked.Store(true)
			c.sources.add(e)
			c.preload.reset()
			c.retryNow()
		}
	})
}

// reach says which of a catalog's requests must wait for a check after the change of one named object.
type reach uint8

const (
	reachesNothing reach = iota
	reachesDependents
	reachesAll
)

func (c *catalog) reachOf(change Change) (r reach) {
	own := strings.EqualFold(c.key.Database, change.Database)
	if own {
		r = c.databases[""].reachOf(change.Object, c.searchFindings.uses)
	} else if change.addsCode() { // the database may be being read for the first time
		return reachesAll
	}
	for name, d := range c.databases {
		if strings.EqualFold(name, change.Database) && d.reachOf(change.Object, d.uses) != reachesNothing {
			return reachesAll
		}
	}
	return r
}

// reachOf returns which requests the change of an object in this database affects. d may be nil.
func (d *database) reachOf(o statement.ObjectChange, uses map[string]statement.BackendUse) reach {
	switch {
	case d == nil, d.status != readable, d.hasDDLTriggers: // a DDL trigger may change any object
		return reachesAll
	case o.Name == "":
		return reachesNothing
	case findings{uses: uses}.mayInclude(newObjectKey("", o.Name)):
		return reachesAll
	case o.Removes && !d.names.Has(utf16Of(o.Name)):
		return reachesNothing
	case d.unlistedCascades:
		return reachesAll
	}
	return reachesDependents
}

// mayInclude reports whether the findings may include an object.
func (f findings) mayInclude(k objectKey) bool {
	for name := range f.uses {
		if namePartHash(name) == k.name {
			return true
		}
	}
	if f.spidUser.mayBe(k) || slices.ContainsFunc(f.unreadable, func(m UnreadableModule) bool { return m.key.name == k.name }) {
		return true
	}
	for _, name := range f.callers {
		if name == "" || namePartHash(name) == k.name {
			return true
		}
	}
	return false
}

// awaitsCheck reports whether a reference depends on an unchecked change up to the given event. complete means
// that all the reference's dependencies are known without another lookup. The caller holds the library's lock.
func (v *View) awaitsCheck(c *catalog, ref statement.Reference, event uint64) (awaits, complete bool) {
	n := c.names.Load()
	if !c.objects.unchecked.Load() || n == nil {
		return false, true
	}
	schema, _ := v.defaultSchema(n)
	ref.Database = ""
	l := newLookup(ref, schema)
	if r := c.cached([]byte(l.key())); r.module != nil {
		return c.objects.pending.affect(r.dependencies, event), true
	}
	needsNoLookup := ref.Triggers && summaryFromNames(n.current, utf16Of(ref.Name), ref.Queried) != nil
	return c.objects.pending.affect(dependencies{}.with(l), event), needsNoLookup
}

// unaffected reports whether a name is known to depend on no unchecked change up to the given event.
func (v *View) unaffected(c *catalog, triggers bool, name statement.ObjectName, event uint64) bool {
	if !c.objects.unchecked.Load() {
		return true
	}
	defer v.lib.lock()()
	awaits, complete := v.awaitsCheck(c, referenceTo(triggers, name), event)
	return complete && !awaits
}

// objectCheckDue reports whether a request waits for changed objects to be checked. The caller holds the
// library's lock.
func (c *catalog) objectCheckDue() bool {
	pending := c.objects.pending.events
	return pending != nil && (pending[0].event <= c.objects.awaitedEvent || c.preload.due)
}

// markObjectsChecked removes the pending changes up to an event. It is called after the check has
// published its results.
func (c *catalog) markObjectsChecked(event uint64) {
	pending := &c.objects.pending
	if pending.events == nil {
		return
	}
	for _, e := range c.entries { // the stamp does not cover permissions or computed columns
		if e.module == nil || (e.provisional || e.footprints != nil) && pending.affect(e.dependencies, event) {
			e.evict()
		}
	}
	*pending = pending.after(event)
	c.objects.unchecked.Store(pending.events != nil)
}
