package rules

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice.internal/sluice.git/configs"
)

func TestRulesWithWildcardsAreIndexed(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"*_db%d", "*_db%d_*", "erp_*_%d", "?%d?", "db%d_*"} {
		x := newRuleIndex(1000, 1, func(i, _ int) string { return fmt.Sprintf(form, i) })
		if len(x.rules) != 1000 {
			t.Errorf("%s: 1000 rules share %d keys", form, len(x.rules))
		}
	}
}

func TestRepeatedRoutesAreIndexedOnce(t *testing.T) {
	t.Parallel()
	distinct := []configs.Route{{Database: "a"}, {Database: "a", Bucket: "b1", ReadOnly: new(true)}, {Database: "a", Bucket: "b1"}}
	r := NewRouter(&configs.Config{Routes: slices.Repeat(distinct, 100)})
	got := r.routes.rules[ruleKey{0, wholeName, "a"}]
	if !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("the index has the routes %v", got)
	}
}

func TestRuleIndexFindsTheFirstMatch(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	word := func(letters string) string {
		from, runes := []rune(letters), make([]rune, random.IntN(6))
		for i := range runes {
			runes[i] = from[random.IntN(len(from))]
		}
		return string(runes)
	}
	for range 300 {
		rules := make([][2]string, 12)
		for i := range rules {
			rules[i] = [2]string{word("abÜ *?"), word("a**")}
		}
		x := newRuleIndex(len(rules), 2, func(i, field int) string { return rules[i][field] })
		for range 30 {
			a, b := word("aBü "), word("ab")
			want := slices.IndexFunc(rules, func(r [2]string) bool { return matchesUser(r[0], a) && matchesUser(r[1], b) })
			got := x.first(nil, a, b)
			if got != want {
				t.Fatalf("%q, %q match rule %d of %q, want %d", a, b, got, rules, want)
			}
		}
	}
}
