package lint

import (
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The checks run in the repository's root, so that they report paths relative to it.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}

// generated lists the directories that builds and package managers fill.
var generated = []string{"bin", "node_modules", "obj", "target"}

// walk calls visit for each of the repository's files whose name has the suffix.
func walk(suffix string, visit func(path string) error) error {
	return filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains(generated, d.Name()) || path != "." && d.Name()[0] == '.'):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, suffix):
			return nil
		}
		return visit(path)
	})
}
