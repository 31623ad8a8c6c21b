package statement

import "strings"

// A view, function or column default that reads an identity value or @@FETCH_STATUS is listed in Names, like one that reads @@SPID.

// identityUse returns the use that a definition's next token makes. After an INSERT or a FETCH, a function reads its
// own value.
func (p *lastValues) identityUse(t *token) BackendUse {
	p.inserted = p.inserted || t.kw == kwInsert
	p.fetched = p.fetched || t.kw == kwFetch && t.starts != startsNo
	switch {
	case t.kw == kwLastFetch && !p.fetched:
		return byFetchStatus
	case p.inserted:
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
func (p *lastValues) noteIdentityUse(sc *scope, use BackendUse, writes bool) {
	if use&byFetchStatus != 0 {
		p.noteLastValueRead(sc, kwLastFetch)
	}
	if use&byIdentity != 0 {
		p.noteLastValueRead(sc, kwLastIdentity)
	}
	switch {
	case use&byScopeIdentity == 0:
	case sc.isModule: // this may be the summary of a view, which shares the scope of the text that names it
		p.noteIdentityRead(sc, NeedsScopeIdentity, true)
	default:
		p.noteLastValueRead(sc, kwScopeIdentity)
	}
	if use&byIdentityDefault != 0 && writes {
		p.noteIdentityRead(sc, NeedsIdentity, true)
		sc.v.Effects |= readsIdentityFirst
	}
}
