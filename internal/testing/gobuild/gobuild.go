// Package gobuild builds programs for tests and rigs, and links each version of a program only once.
package gobuild

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Program is a main package, and how to build it.
type Program struct {
	Package string
	Dir     string   // working directory of the go command; "" means the current one
	Flags   []string // build flags
	Env     []string // additions to the environment
}

// Write builds the program, without a symbol table, and writes it to path.
//
// `go build` links again for every new path, which takes seconds. `go run` keeps the executable in
// the build cache, under a hash of all its sources and flags. So Write copies that executable.
func (p Program) Write(ctx context.Context, path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	// A running executable cannot be overwritten.
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// With -trimpath, the build cache does not depend on the directory of the sources.
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"run", "-trimpath", "-exec", "cp"}, p.Flags, []string{p.Package, path})...)
	cmd.Dir = p.Dir
	cmd.Env = append(cmd.Environ(), p.Env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s: %w\n%s", p.Package, err, out)
	}
	return nil
}
