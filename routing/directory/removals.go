package directory

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/rules"
)

// A name may be missing from the source because it was removed, or because the source is incomplete.
// So a removal alone never sends a name to another server: an operator must confirm it.

// KeepMissing finds the names that have disappeared from the source, and whose logins would now
// reach another server. It maps each such name to its last bucket, which the name keeps.
//
// The arguments are:
//   - previous: each name and bucket in effect before the read, including names kept earlier
//   - listed: whether the source has a name now
//   - reroutes: whether a name without a directory entry would reach a server other than the
//     bucket's
func KeepMissing(previous iter.Seq2[string, string], listed func(name string) bool, reroutes func(name, bucket string) bool) map[string]string {
	kept := map[string]string{}
	for name, bucket := range previous {
		if !listed(name) && reroutes(name, bucket) {
			// Clone name, which may be a substring of one string that holds all names of a mapping.
			kept[strings.Clone(name)] = bucket
		}
	}
	return kept
}

// Reroutes returns the reroutes argument for KeepMissing. The returned function finds the buckets that a name could
// reach without its directory entry. It reports whether any of them is on a different server than the given bucket.
//
// If the name would reach no bucket, the result is false. If the given bucket is not configured, the name's logins
// are currently refused, so every server counts as different.
func Reroutes(c *configs.Config) func(name, bucket string) bool {
	router, servers := rules.NewRouter(c), map[string]string{}
	for _, b := range c.EffectiveBuckets() {
		servers[configs.FoldName(b.ID)] = strings.ToLower(b.Addr())
	}
	return func(name, bucket string) bool {
		server := servers[configs.FoldName(bucket)]
		return slices.ContainsFunc(router.Fallbacks(name), func(id string) bool { return servers[configs.FoldName(id)] != server })
	}
}

// keepFrom sets m.missing to the names of previous that the source lacks, and that must keep their last bucket.
func (m *Mapping) keepFrom(previous *Mapping, c *configs.Config) error {
	listed := func(name string) bool { _, found := m.listed(name); return found }
	m.missing = KeepMissing(previous.Unshared(m), listed, Reroutes(c))
	if len(m.missing) > maxEntries {
		return fmt.Errorf("more than %d removals are unconfirmed", maxEntries)
	}
	return nil
}

// Missing returns the number of names that the source lacks, and that keep their last bucket.
func (m *Mapping) Missing() int { return len(m.missing) }

// IsMissing reports whether the source lacks name, and the name keeps its last bucket.
func (m *Mapping) IsMissing(name string) bool {
	_, found := m.missing[Fold(name)]
	return found
}

// MissingNames returns the missing names, sorted and in lower case.
func (m *Mapping) MissingNames() []string {
	names := slices.Sorted(maps.Keys(m.missing))
	for i, name := range names {
		names[i] = DisplayName(name)
	}
	return names
}

// MissingWarning describes the missing names for an operator. It is "" if there are none. total is the count that the
// operator must give to CONFIRM REMOVALS.
func (m *Mapping) MissingWarning(total int) string {
	if len(m.missing) == 0 {
		return ""
	}
	return fmt.Sprintf("missing names keep their last bucket, because their removal would send them to another server: %d, such as %s; restore them, or see SHOW REMOVALS and run CONFIRM REMOVALS %d",
		len(m.missing), QuoteExamples(maps.Keys(m.missing)), total)
}

// Confirmation is an operator's consent to remove missing names. If Name is set, only that name is
// removed. Otherwise all missing names are removed, but only if there are exactly Count of them.
// This prevents the removal of names that the operator has not seen.
type Confirmation struct {
	Name  string
	Count int
}

// Confirm returns a state without the missing names whose removal c confirms. A name that is
// already removed is not an error, so that a fleet-wide command can be repeated.
func (s *State) Confirm(c Confirmation) (*State, error) {
	if s.Err != nil {
		return nil, s.Err
	}
	next, m := *s, *s.Mapping
	switch _, listed := m.listed(Fold(c.Name)); {
	case listed:
		return nil, fmt.Errorf("%s still lists %q", s.Source, c.Name)
	case c.Name != "":
		m.missing = maps.Clone(m.missing)
		delete(m.missing, Fold(c.Name))
	case len(m.missing) != c.Count && len(m.missing) > 0:
		return nil, fmt.Errorf("the number of missing names is %d, not %d; SHOW REMOVALS lists them", len(m.missing), c.Count)
	default:
		m.missing = nil
	}
	if len(m.missing) == s.Mapping.Missing() {
		return s, nil
	}
	next.Mapping = &m
	next.changes = Changes{}
	next.unsaved = true
	return &next, nil
}
