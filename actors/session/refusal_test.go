package session

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only one function encodes refusals, so that all of them name the node and the bucket.
func TestRefusalsAreToldInOnePlace(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("internal/*/*.go")
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		n += strings.Count(string(text), ".ErrorStyle")
	}
	if n != 1 {
		t.Errorf("%d places look at the style of errors: use client.Wire.AppendRefusal", n)
	}
}
