package routing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
	"sluice.internal/sluice.git/routing/rules"
)

// A database that disappears from buckets[].databases is treated like a name that disappears from the
// directory: if its logins would reach another server, it keeps its bucket until an operator confirms.

// Listed yields the databases that the buckets list or keep, with the ids of those buckets.
func (t *Table) Listed(yield func(name, bucket string) bool) {
	for _, b := range t.Router.Config().EffectiveBuckets() {
		for _, name := range b.Databases {
			if !yield(name, b.ID) {
				return
			}
		}
	}
	maps.All(t.kept)(yield)
}

// Keeps reports whether a database keeps its bucket although no bucket lists it.
func (t *Table) Keeps(database string) bool { return t.kept[configs.FoldName(database)] != "" }

// withKept returns a table that keeps exactly the given case-folded names.
func (t *Table) withKept(kept map[string]string) *Table {
	next := *t
	next.kept, next.Router = kept, t.Router.WithDatabases(kept)
	return &next
}

// keeping returns a copy of t in which each database of previous keeps its bucket, if no bucket lists it and it
// would otherwise fall back to another server. previous maps case-folded names to bucket ids, and is modified. t
// must keep no databases yet.
func (t *Table) keeping(previous map[string]string) *Table {
	for name := range t.Listed {
		delete(previous, configs.FoldName(name))
	}
	ids := map[string]string{}
	for _, b := range t.Router.Config().Buckets {
		ids[configs.FoldName(b.ID)], ids[configs.FoldName(cmp.Or(b.FormerID, b.ID))] = b.ID, b.ID
	}
	kept := map[string]string{}
	for name, id := range previous {
		if current, found := ids[configs.FoldName(id)]; found {
			id = current
		}
		to := t.Resolve(configs.Login{Database: name})
		if (to.By == rules.ByDefaultBucket || to.By == rules.ByOnlyBucket) && to.Server != t.servers[id] {
			kept[name] = id
		}
	}
	if len(kept) == 0 {
		return t
	}
	return t.withKept(kept)
}

// succeed returns the table that replaces old in a reload, and the resulting changes. next is the table built from
// the new files. confirmed is the number of names that the operator allows to fall back to another server. Removed
// databases keep their bucket unless that number covers them. Any other name that would fall back is an error.
func succeed(old, next *Table, confirmed int) (*Table, Changes, error) {
	changes := Compare(old, next)
	err := changes.Check(confirmed)
	if err == nil {
		return next, changes, nil
	}
	previous := map[string]string{}
	for name, id := range old.Listed {
		if old.Resolve(configs.Login{Database: name}).By == rules.ByDatabaseList {
			previous[configs.FoldName(name)] = id
		}
	}
	next = next.keeping(previous)
	if changes = Compare(old, next); changes.FallBack != confirmed {
		return nil, changes, err
	}
	return next, changes, nil
}

// Removal is a name that keeps its last bucket until an operator confirms.
type Removal struct {
	Name, Bucket string
	Fallbacks    []string // the buckets that the name can reach once its removal is confirmed
}

// Removals yields the unconfirmed removals from the directory, and then those from the database lists.
func (t *Table) Removals(yield func(Removal) bool) {
	if m := t.Mapping(); m != nil {
		for _, name := range m.MissingNames() {
			if id, _ := m.Lookup(name); !yield(Removal{name, id, t.Router.Fallbacks(name)}) {
				return
			}
		}
	}
	without := t.Router.WithDatabases(nil)
	for _, name := range slices.Sorted(maps.Keys(t.kept)) {
		if !yield(Removal{directory.DisplayName(name), t.kept[name], []string{without.Route(configs.Login{Database: name}, nil).Bucket}}) {
			return
		}
	}
}

// Unconfirmed returns the number of Removals.
func (t *Table) Unconfirmed() int {
	if m := t.Mapping(); m != nil {
		return len(t.kept) + m.Missing()
	}
	return len(t.kept)
}

// MissingWarning describes the names that are missing from the directory. It is "" if there are none.
func (t *Table) MissingWarning() string {
	if t.Directory == nil {
		return ""
	}
	return t.Mapping().MissingWarning(t.Unconfirmed())
}

// KeptWarning describes the kept databases for an operator. It is "" if there are none.
func (t *Table) KeptWarning() string {
	if len(t.kept) == 0 {
		return ""
	}
	return fmt.Sprintf("names that were removed from buckets[].databases keep their last bucket, because their removal would send them to another server: %d, such as %s; restore them, or see SHOW REMOVALS and run CONFIRM REMOVALS %d",
		len(t.kept), directory.QuoteExamples(maps.Keys(t.kept)), t.Unconfirmed())
}

// confirm returns the table without the removals that c confirms.
func (t *Table) confirm(c directory.Confirmation) (*Table, error) {
	if len(t.kept) > 0 {
		kept := maps.Clone(t.kept)
		delete(kept, configs.FoldName(c.Name))
		if c.Name == "" {
			if c.Count != t.Unconfirmed() {
				return nil, fmt.Errorf("the number of missing names is %d, not %d; SHOW REMOVALS lists them", t.Unconfirmed(), c.Count)
			}
			c.Count, kept = c.Count-len(kept), nil
		}
		// Skip the directory if c confirms only kept databases, so that a failing source does not prevent that.
		if m := t.Mapping(); len(kept) < len(t.kept) && (m == nil || c.Count == 0 && !m.IsMissing(c.Name)) {
			return t.withKept(kept), nil
		}
		t = t.withKept(kept)
	}
	if t.Directory == nil {
		for name, id := range t.Listed {
			if strings.EqualFold(name, c.Name) {
				return nil, fmt.Errorf("bucket %s still lists %q", id, c.Name)
			}
		}
		return t, nil
	}
	state, err := t.Directory.Confirm(c)
	return t.withDirectory(state), err
}
