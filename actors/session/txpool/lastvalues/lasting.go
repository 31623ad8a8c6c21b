package lastvalues

import (
	"math"

	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
)

// A client's SCOPE_IDENTITY(), @@IDENTITY, @@FETCH_STATUS and @@CURSOR_ROWS each have a version: the number of the last
// request that may have changed the value. A backend records which versions it holds. A request that reads
// a value runs only on a backend that holds the current version.

// lastingValues are the client's values, with the indexes of query.Lasting. The zero value is that of a new session.
type lastingValues [len(query.Lasting{})]lastingValue

type lastingValue struct {
	value   string // as in query.Lasting; valid unless unsaved
	version uint32
	unsaved bool // only the backend that holds this version has the value
	// partial means that the request that created this version ran on a backend without the previous value. If that
	// request has not set the value, the backend's is wrong.
	partial bool
	// overPlaceholder means that the backend had the placeholder before that request, rather than the value of a new session.
	overPlaceholder bool
}

// versions are the versions that a backend holds; 0 is the value that a reset leaves.
type versions [len(lastingValues{})]uint32

// These versions stand for values that are not the client's.
const (
	unknownVersion     = math.MaxUint32
	placeholderVersion = math.MaxUint32 - 1
	maxVersion         = math.MaxUint32 - 2
)

// valueEffects lists, for each value, the effects of requests that read it, may change it, and certainly change it.
var valueEffects = [len(lastingValues{})]struct {
	needs, changes, replaces statement.Effects
	name                     Lost
}{
	query.ScopeIdentity:   {statement.NeedsScopeIdentity, statement.BatchIdentity, statement.ReplacesScopeIdentity, LostScopeIdentity},
	query.SessionIdentity: {statement.NeedsIdentity, statement.Identity, statement.ReplacesIdentity, LostIdentity},
	query.FetchStatus:     {statement.NeedsFetchStatus, statement.Remembered, statement.ReplacesFetchStatus, LostFetchStatus},
	query.CursorRows:      {statement.NeedsCursorRows, statement.Remembered, 0, LostCursorRows},
}

// isAvailableIn reports whether a backend that holds the given version is certain to return the right value.
func (v *lastingValue) isAvailableIn(held uint32) bool {
	neverSet := held == 0 && !v.unsaved && v.value == ""
	return held == v.version && !v.partial || neverSet
}

// record notes that a request with effects e has run on a backend.
func (vs *lastingValues) record(e statement.Effects, turn uint32, held *versions) {
	for i, old := range vs {
		if e&valueEffects[i].changes == 0 {
			continue
		}
		v := lastingValue{version: turn, unsaved: true}
		// A client that changes backends has no open cursor, so the previous @@CURSOR_ROWS was 0.
		if i != query.CursorRows && e&valueEffects[i].replaces == 0 && !old.isAvailableIn(held[i]) {
			v.partial, v.overPlaceholder = true, vs.mayBePlaceholder(i, held)
		}
		vs[i], held[i] = v, turn
	}
}

// lose records that the given values are neither saved nor on any of the client's backends. turn is the number of the
// request that may have changed them.
func (vs *lastingValues) lose(turn uint32, which ...int) {
	for _, i := range which {
		vs[i] = lastingValue{version: turn, unsaved: true}
	}
}

// unsavedIn reports whether a backend has the only copy of a value.
func (vs *lastingValues) unsavedIn(held *versions) bool {
	if vs == nil {
		return false
	}
	for i := range vs {
		if vs[i].unsaved && held[i] == vs[i].version {
			return true
		}
	}
	return false
}

// usesCursors reports whether a request may have changed the cursor values.
func (vs *lastingValues) usesCursors() bool {
	return vs != nil && vs[query.FetchStatus].version|vs[query.CursorRows].version != 0
}

// save stores the values that were read from a backend.
func (vs *lastingValues) save(read query.Lasting, held *versions) {
	for i, v := range vs {
		switch {
		case !v.unsaved || held[i] != v.version:
		case read[i] == placeholder:
			held[i] = placeholderVersion // the value is lost
		case v.partial && !v.overPlaceholder && read[i] == "":
			held[i] = 0 // the value is lost
		default:
			vs[i] = lastingValue{version: v.version, value: read[i]}
		}
	}
}

// restoration returns what to set on a backend for a request that wants the given values. With guards, a lost
// identity value is replaced by the placeholder.
func (vs *lastingValues) restoration(wants statement.Effects, guards bool, held *versions) query.Restoration {
	r := query.Restoration{Cursors: vs.usesCursors()}
	for i, v := range vs {
		lacks := wants&valueEffects[i].needs != 0 && !v.isAvailableIn(held[i])
		r.Values[i] = v.value
		switch {
		case i == query.CursorRows:
		case i == query.FetchStatus:
			r.FetchStatus = lacks && !v.unsaved && (v.value == "" || v.value == "-1")
		case !v.unsaved:
			r.Identities = r.Identities || lacks
		case guards:
			r.Values[i] = placeholder
			r.Identities = r.Identities || lacks && held[i] != placeholderVersion
		}
	}
	return r
}

// recordRestored records the values that were read back from a backend after restoring them.
func (vs *lastingValues) recordRestored(read query.Lasting, held *versions) {
	for i, v := range vs {
		switch {
		case !v.unsaved && read[i] == v.value:
			held[i] = v.version
		case read[i] == "":
			held[i] = 0
		case read[i] == placeholder:
			held[i] = placeholderVersion
		default:
			held[i] = unknownVersion
		}
	}
}

// missing returns the name of a value that the request needs and the backend lacks, or "".
func (vs *lastingValues) missing(needs statement.Effects, held *versions) (name Lost) {
	if vs == nil {
		return ""
	}
	for i := range vs {
		if needs&valueEffects[i].needs != 0 && !vs[i].isAvailableIn(held[i]) {
			name = valueEffects[i].name
		}
	}
	return name
}
