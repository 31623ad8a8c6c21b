package configs

import (
	"slices"
	"strings"
)

// ruleIndex finds the first of a list of rules that matches a login, without trying each
// rule. A rule has one pattern per field. Each rule is indexed by its most selective
// pattern, so only rules whose patterns all begin with a wildcard are tried for every
// login.
type ruleIndex struct {
	fields   int
	patterns [][]rune // normalized, one per rule and field; nil matches anything
	rules    map[ruleKey][]int
	prefixes [][]int // for each field, the prefix lengths that occur as keys of the rules map
}

// ruleKey is the key under which a rule is indexed: one field, and the text of the rule's pattern
// for that field. For a pattern with a wildcard, the text stops before the first wildcard, and the
// prefix flag is set.
type ruleKey struct {
	field  int
	text   string
	prefix bool
}

// normalizePattern prepares a pattern or a name for matchPattern.
func normalizePattern(s string) string { return strings.ToLower(strings.TrimRight(s, " ")) }

func keyOf(field int, pattern string) ruleKey {
	text := normalizePattern(pattern)
	if i := strings.IndexAny(text, "*?"); i >= 0 {
		return ruleKey{field, text[:i], true}
	}
	return ruleKey{field, text, pattern == ""}
}

// newRuleIndex indexes count rules. An empty pattern matches anything.
func newRuleIndex(count, fields int, pattern func(rule, field int) string) *ruleIndex {
	x := &ruleIndex{fields: fields, patterns: make([][]rune, count*fields), rules: map[ruleKey][]int{}, prefixes: make([][]int, fields)}
	shared := map[ruleKey]int{}
	for i := range count {
		for f := range fields {
			if p := pattern(i, f); p != "" {
				x.patterns[i*fields+f] = append([]rune{}, []rune(normalizePattern(p))...)
				shared[keyOf(f, p)]++
			}
		}
	}
	for i := range count {
		best, fewest := ruleKey{prefix: true}, count+1
		for f := range fields {
			if k := keyOf(f, pattern(i, f)); (k.text != "" || !k.prefix) && shared[k] < fewest {
				best, fewest = k, shared[k]
			}
		}
		x.rules[best] = append(x.rules[best], i)
		if best.prefix && !slices.Contains(x.prefixes[best.field], len(best.text)) {
			x.prefixes[best.field] = append(x.prefixes[best.field], len(best.text))
		}
	}
	return x
}

// first returns the first rule whose patterns match values and for which accept returns true, or
// -1. A nil accept allows every rule.
func (x *ruleIndex) first(accept func(rule int) bool, values ...string) int {
	if len(x.rules) == 0 {
		return -1
	}
	texts, runes := make([]string, x.fields), make([][]rune, x.fields)
	for f, v := range values {
		texts[f] = normalizePattern(v)
		runes[f] = []rune(texts[f])
	}
	found := -1
	try := func(k ruleKey) {
		for _, i := range x.rules[k] {
			if found >= 0 && i > found {
				return
			}
			if x.matches(i, runes) && (accept == nil || accept(i)) {
				found = i
				return
			}
		}
	}
	for f, text := range texts {
		try(ruleKey{f, text, false})
		for _, n := range x.prefixes[f] {
			if n <= len(text) {
				try(ruleKey{f, text[:n], true})
			}
		}
	}
	return found
}

func (x *ruleIndex) matches(rule int, values [][]rune) bool {
	for f, v := range values {
		if p := x.patterns[rule*x.fields+f]; p != nil && !matchPattern(p, v) {
			return false
		}
	}
	return true
}
