package storedcode

import (
	"slices"
	"strings"
)

// isStateless reports whether the operator has declared a module stateless.
func (l *Library) isStateless(database, schema, name string) bool {
	return matchesAny(l.statelessPatterns(), database, schema, name)
}

func (l *Library) statelessPatterns() []string {
	if patterns := l.stateless.Load(); patterns != nil {
		return *patterns
	}
	return nil
}

func matchesAny(patterns []string, database, schema, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matchName(p, database, schema, name) })
}

// matchName matches the parts of a pattern against the last parts of a name.
func matchName(pattern string, name ...string) bool {
	parts := strings.Split(pattern, ".")
	if len(parts) > len(name) {
		return false
	}
	return slices.EqualFunc(parts, name[len(name)-len(parts):], matchPart)
}

// matchPart matches one identifier, ignoring case.
func matchPart(pattern, s string) bool {
	pieces := strings.Split(strings.ToLower(pattern), "*")
	rest, ok := strings.CutPrefix(strings.ToLower(s), pieces[0])
	if len(pieces) == 1 {
		return ok && rest == ""
	}
	for _, piece := range pieces[1 : len(pieces)-1] {
		if ok {
			_, rest, ok = strings.Cut(rest, piece)
		}
	}
	return ok && strings.HasSuffix(rest, pieces[len(pieces)-1])
}
