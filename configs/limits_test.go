package configs

import (
	"errors"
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
		if !errors.Is(tt.want, errValues) {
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
