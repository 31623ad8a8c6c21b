package routing

import (
	"maps"
	"slices"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// Scope selects the logins that a change may route to another bucket. The zero value selects none. Its JSON form
// passes between nodes.
type Scope struct {
	All   bool                 `json:"all,omitempty"`
	Key   configs.DirectoryKey `json:"key,omitempty"`
	Names map[string]bool      `json:"names,omitempty"` // case-folded names in the directory
	// Unpaused asks for AffectedClients.Unpaused. It selects no login.
	Unpaused bool `json:"unpaused,omitempty"`
	// OnlyGroups means that AffectedClients.ByBucket is not needed, so that other clients can be skipped.
	OnlyGroups bool `json:"only_groups,omitempty"`
}

// maxScopeNames keeps a Scope well below the size limit of a call between nodes.
const maxScopeNames = 1000

// IsEmpty reports whether s selects no login.
func (s Scope) IsEmpty() bool { return !s.All && len(s.Names) == 0 }

// Covers reports whether s selects a login.
func (s Scope) Covers(l configs.Login) bool {
	return s.All || s.Names[directory.Fold(s.Key.Of(l))] || s.Key == configs.DirectoryByUser && s.Names[directory.Fold(l.UserAlias)]
}

// scopeOfChange returns the logins that next may route differently than old. If the routing rules have changed, those
// are all logins. Otherwise they are the logins whose directory entries have changed, unless there are too many to list.
func scopeOfChange(old, next *Table) Scope {
	if old.Router != next.Router && !sameRules(old, next) {
		return Scope{All: true}
	}
	was, now := old.Mapping(), next.Mapping()
	if was == now {
		return Scope{}
	}
	names := map[string]bool{}
	// One direction finds the removed names, and the other the added ones.
	if !addRemappedNames(names, was, now) || !addRemappedNames(names, now, was) {
		return Scope{All: true}
	}
	return Scope{Key: next.Router.Config().Directory.Key, Names: names}
}

// addRemappedNames adds the names of m that other lacks, or maps to another bucket. It takes time in proportion to the
// changes. It stops and returns false once names exceeds maxScopeNames.
func addRemappedNames(names map[string]bool, m, other *directory.Mapping) (fits bool) {
	for name, bucket := range m.ChangedIn(other) {
		if otherBucket, found := other.Lookup(name); found && otherBucket == bucket {
			continue // the name keeps its bucket while its removal is not confirmed
		}
		names[name] = true
		if len(names) > maxScopeNames {
			return false
		}
	}
	return true
}

// sameRules reports whether two tables choose the same buckets, apart from the entries of their directories.
func sameRules(old, next *Table) bool {
	a, b := old.Router.Config(), next.Router.Config()
	sameFlag := func(x, y *bool) bool { return x == y || x != nil && y != nil && *x == *y }
	sameRoute := func(x, y configs.Route) bool {
		return sampleLogin(x) == sampleLogin(y) && sameFlag(x.ReadOnly, y.ReadOnly) && x.Bucket == y.Bucket
	}
	sameBucket := func(x, y configs.EffectiveBucket) bool { return x.ID == y.ID && slices.Equal(x.Databases, y.Databases) }
	sameDefaults := a.DefaultBucket == b.DefaultBucket && sameFlag(a.CombineRoutes, b.CombineRoutes)
	sameLookup := a.Directory.Key == b.Directory.Key && (old.Directory == nil) == (next.Directory == nil)
	return sameDefaults && sameLookup && maps.Equal(old.kept, next.kept) &&
		slices.EqualFunc(a.Routes, b.Routes, sameRoute) && slices.EqualFunc(a.EffectiveBuckets(), b.EffectiveBuckets(), sameBucket)
}
