package main

import (
	"maps"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

const declarations = `
type Terms struct{ Most int }
func (Terms) Valid() bool { return true }
type Mode int
const Fast Mode = 1
type Source interface{ Terms() Terms }
`

var baseline = map[string]string{
	"go.mod":               "module example.com/m\ngo 1.26",
	"a/a.go":               "package a" + declarations + "func New(Terms) Source { return nil }",
	"b/b.go":               "package b\nimport \"example.com/m/a\"\nfunc Use(*a.Terms) {}",
	"a/internal/old/x.go":  "package old\nfunc F() {}",
	"cmd/tool/internal.go": "package main\nfunc F() {}\nfunc main() {}",
}

// moved moves the types of package a into an internal package, renames one of them,
// and applies replacements to their declarations.
func moved(replacements ...string) map[string]string {
	text := strings.NewReplacer(replacements...).Replace(declarations)
	return map[string]string{
		"a/internal/in/in.go": "package in" + strings.NewReplacer("Terms()", "Terms()", "Terms", "Limits").Replace(text),
		"a/a.go": `package a
import "example.com/m/a/internal/in"
type (Added = in.Limits; Terms = in.Limits; Mode = in.Mode; Source = in.Source)
const Fast = in.Fast
func New(in.Limits) Source { return nil }`,
	}
}

// module writes the baseline with some files replaced; an empty text removes a file.
func module(t *testing.T, edits map[string]string) string {
	t.Helper()
	files, tree, dir := maps.Clone(baseline), fstest.MapFS{}, t.TempDir()
	maps.Copy(files, edits)
	for name, text := range files {
		if text != "" {
			tree[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestIncompatibleChanges(t *testing.T) {
	old := module(t, nil)
	for _, tt := range []struct {
		name  string
		edits map[string]string
		want  string // part of the only change; "" if there is none
	}{
		{"internal and main packages removed", map[string]string{"a/internal/old/x.go": "", "cmd/tool/internal.go": ""}, ""},
		{"package removed", map[string]string{"b/b.go": ""}, "example.com/m/b: removed"},
		{"function removed", map[string]string{"b/b.go": "package b"}, "Use: removed"},
		{"module renamed", map[string]string{"go.mod": "module example.com/n\ngo 1.26", "b/b.go": "package b"}, "module path"},
		{"moved", moved(), ""},
		{"moved, field added", moved("Most int", "Most, Least int"), ""},
		{"moved, field renamed", moved("Most", "Max"), "Terms.Most: removed"},
		{"moved, method renamed", moved("Valid", "OK"), "Valid: removed"},
		{"moved, constant changed", moved("= 1", "= 2"), "Fast: value changed"},
		{"moved, interface extended", moved("interface{", "interface{ Close();"), "Close: added"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			changes, _, err := compare(old, module(t, tt.edits))
			if err != nil {
				t.Fatal(err)
			}
			if tt.want == "" && len(changes) > 0 || tt.want != "" && (len(changes) != 1 || !strings.Contains(changes[0], tt.want)) {
				t.Errorf("got %q, want %q", changes, tt.want)
			}
		})
	}
}

func TestBrokenModuleIsAnError(t *testing.T) {
	if _, _, err := compare(module(t, nil), module(t, map[string]string{"b/b.go": "package b\nvar V Missing"})); err == nil {
		t.Error("a module that does not compile was compared")
	}
}

func TestInternalPackageMayMove(t *testing.T) {
	exposing := func(folder, name string) string {
		return module(t, map[string]string{
			folder + "/x.go": "package x\ntype T int\ntype U int",
			"b/b.go":         "package b\nimport \"example.com/m/" + folder + "\"\nvar V x." + name,
		})
	}
	for name, want := range map[string]int{"T": 0, "U": 1} {
		if changes, _, err := compare(exposing("internal/x", "T"), exposing("internal/group/x", name)); err != nil || len(changes) != want {
			t.Errorf("T to %s: %q, %v", name, changes, err)
		}
	}
}

func TestAdditionsMustBeListed(t *testing.T) {
	dir := module(t, map[string]string{"b/new.go": "package b\nvar Listed, Other int", "added.txt": "./b.Listed: added\n"})
	_, added, err := compare(module(t, nil), dir)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := notListed(added, dir+"/added.txt"); err != nil || len(got) != 1 || got[0] != "./b.Other: added" {
		t.Errorf("got %q, %v", got, err)
	}
}
