package gobuild

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The cached executable is never used after its source has changed.
func TestWriteFollowsTheSource(t *testing.T) {
	if _, err := exec.LookPath("cp"); err != nil {
		t.Skip("cp is not installed")
	}
	p, path := Program{Package: ".", Dir: t.TempDir()}, filepath.Join(t.TempDir(), "program")
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example\n")
	for _, word := range []string{"one", "two", "one"} {
		write("main.go", `package main; func main() { print("`+word+`") }`)
		if err := p.Write(t.Context(), path); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.CommandContext(t.Context(), path).CombinedOutput(); err != nil || string(out) != word {
			t.Errorf("the program printed %q, want %q: %v", out, word, err)
		}
	}
	write("main.go", "package main; func main() { undefined() }")
	if err := p.Write(t.Context(), path); err == nil {
		t.Error("a program that does not compile was written")
	}
}
