package lastvalues

import (
	"sluice.internal/sluice.git/actors/session/internal/txpool/query"
	"sluice.internal/sluice.git/actors/statement"
)

// A client's SCOPE_IDENTITY() and @@IDENTITY each have a version: the number of the last request
// that may have changed the value. A backend records which versions it holds. A request that reads
// a value runs only on a backend that holds the current version.

// identities are the client's identity values, with the indexes of query.Identities. The zero
// value is that of a new session.
type identities [2]identity

type identity struct {
	version uint64
	value   string // "" is NULL; valid unless unsaved
	unsaved bool   // only the backend that holds this version has the value
	// partial means that a NULL from the backend cannot be trusted. The request that created this
	// version ran on a backend without the previous value. If the request generated no identity,
	// that backend returns NULL although the previous value is still the right one.
	partial bool
}

// identityVersions are the versions that a backend holds; 0 is the NULL that a reset leaves.
type identityVersions [2]uint64

// identityEffects lists, for each identity value, the effect flags of requests that read or change it.
var identityEffects = [2]struct {
	needs, changes statement.Effects
	name           Lost
}{
	query.ScopeIdentity:   {statement.NeedsScopeIdentity, statement.BatchIdentity, LostScopeIdentity},
	query.SessionIdentity: {statement.NeedsIdentity, statement.Identity, LostIdentity},
}

// isAvailableIn reports whether a backend that holds the given version is certain to return the right value.
func (v *identity) isAvailableIn(held uint64) bool {
	return held == v.version && !v.partial || held == 0 && !v.unsaved && v.value == ""
}

// record notes that a request with effects e has run on a backend.
func (ids *identities) record(e statement.Effects, turn uint64, held *identityVersions) {
	for i := range ids {
		if e&identityEffects[i].changes != 0 {
			ids[i] = identity{version: turn, unsaved: true, partial: !ids[i].isAvailableIn(held[i])}
			held[i] = turn
		}
	}
}

// lostIdentities returns identities whose values are neither saved nor on any of the client's
// backends. The argument is the number of the request that may have changed them.
func lostIdentities(turn uint64) *identities {
	lost := identity{version: turn, unsaved: true}
	return &identities{lost, lost}
}

// unsavedIn reports whether a backend has the only copy of a value.
func (ids *identities) unsavedIn(held *identityVersions) bool {
	if ids == nil {
		return false
	}
	for i, v := range ids {
		if v.unsaved && held[i] == v.version {
			return true
		}
	}
	return false
}

// save stores the values that were read from a backend.
func (ids *identities) save(read query.Identities, held *identityVersions) {
	for i, v := range ids {
		switch {
		case !v.unsaved || held[i] != v.version:
		case v.partial && read[i] == "":
			held[i] = 0 // the value is lost
		default:
			ids[i] = identity{version: v.version, value: read[i]}
		}
	}
}

// saved returns the values to restore, with NULL for those that are lost.
func (ids *identities) saved() query.Identities { return query.Identities{ids[0].value, ids[1].value} }

// recordRestored records the identity values that were read back from a backend after restoring them.
func (ids *identities) recordRestored(read query.Identities, held *identityVersions) {
	for i, v := range ids {
		switch {
		case !v.unsaved && read[i] == v.value:
			held[i] = v.version
		case read[i] == "":
			held[i] = 0
		default:
			held[i] = unknownVersion
		}
	}
}

// unknownVersion is the version of a backend whose value is not the client's, or is not known.
const unknownVersion = ^uint64(0)

// missing returns the name of an identity value that the request needs and the backend lacks, or
// "". restorable is true if the node has a saved copy of at least one missing value.
func (ids *identities) missing(needs statement.Effects, held *identityVersions) (name Lost, restorable bool) {
	if ids == nil {
		return "", false
	}
	for i, v := range ids {
		if needs&identityEffects[i].needs != 0 && !v.isAvailableIn(held[i]) {
			name, restorable = identityEffects[i].name, restorable || !v.unsaved
		}
	}
	return name, restorable
}
