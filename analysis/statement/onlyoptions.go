package statement

import (
	"cmp"
	"strings"
)

// OnlySetsOptions reports whether a whole text has no statements but USE and SET of options.
func OnlySetsOptions(utf16 []byte) bool {
	s := NewScanner(utf16)
	found, inStatement := false, false
	for s.Next() {
		switch t := &s.tok; {
		case t.kw == kwSet, t.kw == kwUse:
			found, inStatement = true, true
		case t.is(';'):
			inStatement = false
		case !inStatement, t.kind == tokVar, t.isStarter():
			return false
		case t.kind == tokPunct && !t.isMark(",-."):
			return false
		}
	}
	return found && s.Clear()
}

// NetChanges returns the options whose values after the request differ from those before it. base holds the settings
// of a new login.
func (v *Verdict) NetChanges(base Settings) Options { return netChanges(v.initial, v.Settings, base) }

func netChanges(before, after, base Settings) Options {
	before, after = before.Relative(base), after.Relative(base)
	if strings.EqualFold(cmp.Or(before.database, base.database), cmp.Or(after.database, base.database)) {
		after.database = before.database
	}
	return diff(&before, &after)
}
