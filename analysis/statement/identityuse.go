package statement

import "strings"

// A view, function or column default that reads an identity value or @@FETCH_STATUS is listed in Names, like one that reads @@SPID.

// identityUse returns the use that a definition's next token makes. After an INSERT or a FETCH, a function reads its
// own value.
func (r *reader) identityUse(t *token) BackendUse {
	r.inserted = r.inserted || t.kw == kwInsert
	r.followPaging(t)
	r.fetched = r.fetched || t.kw == kwFetch && !r.limitsRows
	switch {
	case t.kw == kwLastFetch && !r.fetched:
		return byFetchStatus
	case r.inserted:
	case t.kw == kwLastIdentity:
		return byIdentity
	case t.kw == kwScopeIdentity:
		return byScopeIdentity
	}
	return 0
}

// inDefinition returns the use that a definition has for its object. The server stores a default in parentheses.
func (use BackendUse) inDefinition(definition string) BackendUse {
	const reads = byIdentity | byScopeIdentity
	if use&reads != 0 && strings.HasPrefix(definition, "(") {
		return use&^reads | byIdentityDefault
	}
	return use
}

// noteIdentityUse records the values of earlier statements that a text reads by naming an object.
func (r *reader) noteIdentityUse(use BackendUse) {
	if use&byFetchStatus != 0 {
		r.noteLastValueRead(kwLastFetch)
	}
	if use&byIdentity != 0 {
		r.noteLastValueRead(kwLastIdentity)
	}
	switch {
	case use&byScopeIdentity == 0:
	case r.isModule: // this may be the summary of a view, which shares the scope of the text that names it
		r.noteIdentityRead(NeedsScopeIdentity, true)
	default:
		r.noteLastValueRead(kwScopeIdentity)
	}
	if use&byIdentityDefault != 0 && r.mentions.writes {
		r.noteIdentityRead(NeedsIdentity, true)
		r.v.Effects |= readsIdentityFirst
	}
}
