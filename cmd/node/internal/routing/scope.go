package routing

import (
	"maps"
	"slices"

	"sluice.internal/sluice.git/cmd/node/internal/routing/directory"
	"sluice.internal/sluice.git/configs"
)

// Scope selects the logins that a change may route to another bucket. The zero value selects none. Its JSON form
// passes between nodes.
type Scope struct {
	All   bool                 `json:"all,omitempty"`
	Key   configs.DirectoryKey `json:"key,omitempty"`
	Names map[string]bool      `json:"names,omitempty"` // case-folded names in the directory
	// Unpaused asks for Census.Unpaused. It selects no login.
	Unpaused bool `json:"unpaused,omitempty"`
}

// maxScopeNames keeps a Scope well below the size limit of a call between nodes.
const maxScopeNames = 1000

// IsEmpty reports whether s selects no login.
func (s Scope) IsEmpty() bool { return !s.All && len(s.Names) == 0 }

// Covers reports whether s selects a login.
func (s Scope) Covers(l configs.Login) bool {
	return s.All || s.Names[directory.Fold(s.Key.Of(l))] || s.Key == configs.DirectoryByUser && s.Names[directory.Fold(l.UserAlias)]
}

// scopeOf returns the logins that next may route differently than old. If only the directory has changed, it takes
// time in proportion to the changes.
func scopeOf(old, next *Table) Scope {
	if old.Router != next.Router && !sameRules(old, next) {
		return Scope{All: true}
	}
	was, now := old.Mapping(), next.Mapping()
	if was == now {
		return Scope{}
	}
	s := Scope{Key: next.Router.Config().Directory.Key, Names: map[string]bool{}}
	for _, pair := range [][2]*directory.Mapping{{was, now}, {now, was}} {
		for name, bucket := range pair[0].ChangedIn(pair[1]) {
			if other, found := pair[1].Lookup(name); found && other == bucket { // its removal is not confirmed
				continue
			}
			s.Names[name] = true
			if len(s.Names) > maxScopeNames {
				return Scope{All: true}
			}
		}
	}
	return s
}

// sameRules reports whether two tables choose the same buckets, apart from the entries of their directories.
func sameRules(old, next *Table) bool {
	a, b := old.Router.Config(), next.Router.Config()
	sameFlag := func(x, y *bool) bool { return x == y || x != nil && y != nil && *x == *y }
	return a.DefaultBucket == b.DefaultBucket && sameFlag(a.CombineRoutes, b.CombineRoutes) && maps.Equal(old.kept, next.kept) &&
		a.Directory.Key == b.Directory.Key && (old.Directory == nil) == (next.Directory == nil) &&
		slices.EqualFunc(a.Routes, b.Routes, func(x, y configs.Route) bool {
			return sampleLogin(x) == sampleLogin(y) && sameFlag(x.ReadOnly, y.ReadOnly) && x.Bucket == y.Bucket
		}) &&
		slices.EqualFunc(a.EffectiveBuckets(), b.EffectiveBuckets(), func(x, y configs.EffectiveBucket) bool {
			return x.ID == y.ID && slices.Equal(x.Databases, y.Databases)
		})
}
