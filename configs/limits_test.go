package configs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestInputThatWouldFillTheMemory(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1<<20)
	for name, tt := range map[string]struct {
		text string
		want error
	}{
		"aliases of a long text": {"x-a: &a " + long + "\nroutes:\n" + strings.Repeat("- {database: *a, bucket: b1}\n", 40), errFileSize},
		"a long key":             {"? " + long + "\n: {a: 1, b: 2}\n", errKeyPath},
		"CR line ends":           {strings.Repeat("a:\r", maxValues+1), errValues},
		"Unicode line ends":      {strings.Repeat("a:\u2028", maxValues+1), errValues},
		"nested dashes":          {strings.Repeat(strings.Repeat("- ", 50)+"a\n", maxValues/40), errValues},
		"nested brackets":        {strings.Repeat("- "+strings.Repeat("[", 50)+strings.Repeat("]", 50)+"\n", maxValues/40), errValues},
	} {
		_, err := parseDocument("a.yaml", []byte(tt.text), new(problems))
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v", name, err)
		}
		if tt.want != errValues {
			continue
		}
		_, err = yamlText([]byte(tt.text))
		if !errors.Is(err, errValues) {
			t.Errorf("%s: the text reaches the parser", name)
		}
	}
}

func TestUnknownKeysAreNotMerged(t *testing.T) {
	t.Parallel()
	level := map[string]any{"a": "1"}
	log := map[string]any{"level": level, "colour": "red"}
	root := map[string]any{"tenant1": "b1", "log": log}
	var ps problems
	decode(root, staticDefaults(), origins{}, &ps)
	if len(ps.list) != 3 || len(root) != 1 || len(log) != 1 || len(level) != 0 {
		t.Errorf("%v remains, after the problems %v", root, ps.list)
	}
}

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
	distinct := []Route{{Database: "a"}, {Database: "a", Bucket: "b1", ReadOnly: new(true)}, {Database: "a", Bucket: "b1"}}
	r := NewRouter(&Config{Routes: slices.Repeat(distinct, 100)})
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
			want := slices.IndexFunc(rules, func(r [2]string) bool { return matchOrUnset(r[0], a) && matchOrUnset(r[1], b) })
			got := x.first(nil, a, b)
			if got != want {
				t.Fatalf("%q, %q match rule %d of %q, want %d", a, b, got, rules, want)
			}
		}
	}
}
