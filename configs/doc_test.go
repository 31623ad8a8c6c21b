package configs

import (
	"bytes"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestReferenceIsGenerated(t *testing.T) {
	have, err := os.ReadFile("../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	var want bytes.Buffer
	if err := WriteReference(&want); err != nil {
		t.Fatal(err)
	}
	if bytes.Equal(have, want.Bytes()) {
		return
	}
	haveLines, wantLines := strings.Split(string(have), "\n"), strings.Split(want.String(), "\n")
	for i := 0; i < min(len(haveLines), len(wantLines)); i++ {
		if haveLines[i] != wantLines[i] {
			t.Errorf("line %d is\n\t%s\nand must be\n\t%s", i+1, haveLines[i], wantLines[i])
			break
		}
	}
	t.Error("docs/reference/configuration.md is not what the code says: run go generate ./configs")
}

// Every key, including the _file key of each secret, appears in exactly one table, with a description.
func TestReferenceExplainsEveryKey(t *testing.T) {
	var ref strings.Builder
	if err := WriteReference(&ref); err != nil {
		t.Fatal(err)
	}
	rows := map[string]int{}
	cells := map[string]string{} // the rest of each key's row
	for _, m := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\|(.*)").FindAllStringSubmatch(ref.String(), -1) {
		for path := range strings.SplitSeq(m[1], "`, `") {
			rows[path]++
			cells[path] = m[2]
		}
	}
	known := map[string]bool{}
	for _, k := range Keys() {
		known[k.Path] = true
		if n := rows[k.Path]; n != 1 {
			t.Errorf("%s is in %d tables: see doc_reference.md", k.Path, n)
		}
	}
	for path := range rows {
		if !known[path] && renamedKeys[path] == "" {
			t.Errorf("the reference lists %s, which is not a key", path)
		}
	}
	for _, k := range Keys() {
		if k.meaning() == "" {
			t.Errorf("%s has neither a usage nor a meaning: see doc_meanings.go", k.Path)
		}
		if !strings.Contains(cells[k.Path], k.meaning()) {
			t.Errorf("the row of %s lacks its meaning", k.Path)
		}
		if strings.ContainsAny(k.meaning(), "|\n") {
			t.Errorf("the meaning of %s would break its table", k.Path)
		}
	}
	for path := range meanings {
		if !known[path] {
			t.Errorf("doc_meanings.go explains %s, which is not a key", path)
		}
	}
}

// A key in a list has no flag, so nothing would show its usage tag.
func TestKeysInListsHaveNoUsageTag(t *testing.T) {
	for _, list := range schema() {
		if !list.isGroup() || list.typ.Kind() != reflect.Slice {
			continue
		}
		for _, f := range fieldsOf(reflect.New(list.typ.Elem()).Elem()) {
			if f.Tag.Get("usage") != "" {
				t.Errorf("%s[].%s has a usage tag; describe the key in doc_meanings.go instead", list.Path, f.name)
			}
		}
	}
}

// A key's meaning does not repeat its usage text.
func TestMeaningsDoNotRepeatUsages(t *testing.T) {
	words := func(s string) []string {
		return strings.FieldsFunc(strings.ToLower(s), func(r rune) bool { return strings.ContainsRune(" .,:;()`", r) })
	}
	const alike = 4 // this many consecutive equal words count as a repetition
	for _, k := range Keys() {
		more := " " + strings.Join(words(meanings[k.Path]), " ") + " "
		for usage := words(k.Usage); len(usage) >= alike; usage = usage[1:] {
			if part := strings.Join(usage[:alike], " "); strings.Contains(more, " "+part+" ") {
				t.Errorf("%s: doc_meanings.go says %q again", k.Path, part)
			}
		}
	}
}
