package statement

import (
	"slices"
	"strings"
)

// loginChanges collects the logins that a request changes.
type loginChanges struct {
	revoked     databaseNames // dropped or disabled
	altered     databaseNames // renamed, or given new defaults
	newPassword databaseNames
}

// outdated returns the logins whose connections must be closed. A new password exempts a login that
// keeps its access: connected clients have the old password, and could not open replacements.
func (l *loginChanges) outdated() []string {
	exempt := map[string]bool{}
	for _, name := range l.newPassword {
		exempt[strings.ToLower(name)] = true
	}
	altered := slices.DeleteFunc(l.altered, func(name string) bool { return exempt[strings.ToLower(name)] })
	return sorted(append(altered, l.revoked...))
}

// scanStatement reads an ALTER LOGIN or DROP LOGIN. toks starts at the login name.
func (l *loginChanges) scanStatement(drops bool, toks []token) {
	if len(toks) == 0 || !toks[0].isName() {
		return
	}
	is := func(i int, words ...string) bool { return i < len(toks) && toks[i].isWord(words...) }
	name := toks[0].value()
	if drops || is(1, "DISABLE") {
		l.revoked.add(name)
		return
	}
	if !is(1, "WITH") {
		return
	}
	// The list of options needs no terminator, so it ends at the first option without a comma.
	for i := 2; ; i++ {
		switch {
		case is(i, "PASSWORD"):
			l.newPassword.add(name)
		case is(i, "DEFAULT_DATABASE", "DEFAULT_LANGUAGE", "NAME"):
			l.altered.add(name)
		}
		if is(i, "NO") { // NO CREDENTIAL
			i += 2
		} else {
			i += 3 // option = value
		}
		for is(i, "HASHED", "MUST_CHANGE", "UNLOCK", "OLD_PASSWORD") {
			if is(i, "OLD_PASSWORD") {
				i += 2
			}
			i++
		}
		if i >= len(toks) || !toks[i].is(',') {
			return
		}
	}
}
