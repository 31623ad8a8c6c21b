package rules

import (
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// ruleIndex finds the first of a list of rules that matches a login, without trying each rule. A rule has one
// pattern per field. Each rule is indexed by the text between wildcards that the fewest other rules share.
type ruleIndex struct {
	fields   int
	patterns [][]rune // normalized, one per rule and field; nil matches anything
	rules    map[ruleKey][]int
	shapes   []keyShape // the distinct shapes of the keys that are not whole names
}

// ruleKey is the key under which a rule is indexed: a text that every matching name of a field has.
type ruleKey struct {
	field int
	place place
	text  string
}

// place is where a name has the text of a ruleKey.
type place int

const (
	atStart place = iota
	anywhere
	wholeName
)

// keyShape describes the parts of a name that must be looked up.
type keyShape struct {
	field  int
	place  place
	length int
}

// maxKeyText limits the length of a partial key, and with it the number of shapes.
const maxKeyText = 128

func isWildcard(r rune) bool { return r == '*' || r == '?' }

// appendKeys appends the keys under which a pattern could be indexed.
func appendKeys(keys []ruleKey, field int, pattern string) []ruleKey {
	text := configs.NormalizePattern(pattern)
	first := strings.IndexFunc(text, isWildcard)
	if first < 0 {
		return append(keys, ruleKey{field, wholeName, text})
	}
	if first > 0 {
		keys = append(keys, ruleKey{field, atStart, text[:min(first, maxKeyText)]})
	}
	for part := range strings.FieldsFuncSeq(text[first:], isWildcard) {
		keys = append(keys, ruleKey{field, anywhere, part[:min(len(part), maxKeyText)]})
	}
	return keys
}

// newRuleIndex indexes count rules. An empty pattern matches anything.
func newRuleIndex(count, fields int, pattern func(rule, field int) string) *ruleIndex {
	x := &ruleIndex{fields: fields, patterns: make([][]rune, count*fields), rules: map[ruleKey][]int{}}
	keys, shared := make([][]ruleKey, count), map[ruleKey]int{}
	for i := range count {
		for f := range fields {
			if p := pattern(i, f); p != "" {
				x.patterns[i*fields+f] = append([]rune{}, []rune(configs.NormalizePattern(p))...)
				keys[i] = appendKeys(keys[i], f, p)
			}
		}
		for _, k := range keys[i] {
			shared[k]++
		}
	}
	for i := range count {
		best := ruleKey{place: atStart} // every name starts with the empty text
		if len(keys[i]) > 0 {
			best = slices.MinFunc(keys[i], func(a, b ruleKey) int { return shared[a] - shared[b] })
		}
		x.rules[best] = append(x.rules[best], i)
		shape := keyShape{best.field, best.place, len(best.text)}
		if best.place != wholeName && !slices.Contains(x.shapes, shape) {
			x.shapes = append(x.shapes, shape)
		}
	}
	return x
}

// dropRepeats removes each rule that can never be the first to match, because an earlier one has the same patterns
// and other conditions. conditions describes everything else that a caller of first tests.
func (x *ruleIndex) dropRepeats(conditions func(rule int) string) {
	for key, rules := range x.rules {
		if len(rules) == 1 {
			continue
		}
		seen := map[string]bool{}
		x.rules[key] = slices.DeleteFunc(rules, func(i int) bool {
			id := conditions(i)
			for _, p := range x.patterns[i*x.fields:][:x.fields] {
				id += fmt.Sprintf(" %t %q", p == nil, string(p))
			}
			repeated := seen[id]
			seen[id] = true
			return repeated
		})
	}
}

// first returns the first rule whose patterns match values and for which accept returns true, or
// -1. A nil accept allows every rule.
func (x *ruleIndex) first(accept func(rule int) bool, values ...string) int {
	if len(x.rules) == 0 {
		return -1
	}
	texts, runes := make([]string, x.fields), make([][]rune, x.fields)
	for f, v := range values {
		texts[f] = configs.NormalizePattern(v)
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
		try(ruleKey{f, wholeName, text})
	}
	for _, s := range x.shapes {
		text := texts[s.field]
		for at := 0; at+s.length <= len(text) && (at == 0 || s.place == anywhere); at++ {
			try(ruleKey{s.field, s.place, text[at : at+s.length]})
		}
	}
	return found
}

func (x *ruleIndex) matches(rule int, values [][]rune) bool {
	for f, v := range values {
		if p := x.patterns[rule*x.fields+f]; p != nil && !configs.MatchPattern(p, v) {
			return false
		}
	}
	return true
}
