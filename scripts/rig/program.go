package rig

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"sluice.internal/sluice.git/internal/testing/gobuild"
)

// programName is the file name of the binary from Build.
const programName = "sluice"

// Build builds the node's program in a folder and returns its path. Its clock can
// be stopped with the machine (see Node.Freeze).
func Build(ctx context.Context, dir string, race bool) (path string, err error) {
	flags, err := withClock(ctx, dir)
	if err != nil {
		return "", err
	}
	cgo := "CGO_ENABLED=0"
	if race {
		flags, cgo = append(flags, "-race"), "CGO_ENABLED=1"
	}
	path = filepath.Join(dir, programName)
	node := gobuild.Program{Package: "sluice.internal/sluice.git/cmd/node", Flags: flags, Env: []string{cgo}}
	if err := node.Write(ctx, path); err != nil {
		return "", err
	}
	return path, nil
}

// RunDir creates the directory of one run. It fails if that exists, because an earlier run's Redis
// data and node state must not affect this one.
func RunDir(path string) error {
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s is there from an earlier run: --keep wants another folder", path)
	}
	return err
}

// WorkDir creates the directory for a run's files, and returns it with a cleanup function.
//
// If keep is not empty, it is the directory's path, and the cleanup does nothing. Otherwise, the
// directory is temporary and its name starts with "sluice-"+what. The cleanup then deletes the
// files from Build, and removes the directory only if nothing else is left in it.
func WorkDir(keep, what string) (dir string, done func(), err error) {
	if keep != "" {
		dir, err = filepath.Abs(keep)
		if err == nil {
			err = os.MkdirAll(dir, 0o700)
		}
		return dir, func() {}, err
	}
	dir, err = os.MkdirTemp("", "sluice-"+what+"-")
	return dir, func() {
		for _, name := range []string{programName, clockFile, overlayFile} {
			_ = os.Remove(filepath.Join(dir, name)) // the file exists only after a build
		}
		_ = os.Remove(dir) // succeeds only if no logs remain
	}, err
}

// WorkDirWithBinary is like WorkDir. If the path in sluice is empty, it also builds the node there, and sets that path.
func WorkDirWithBinary(ctx context.Context, keep, what string, sluice *string) (dir string, done func(), err error) {
	dir, done, err = WorkDir(keep, what)
	if err != nil || *sluice != "" {
		return dir, done, err
	}
	if *sluice, err = Build(ctx, dir, false); err != nil {
		done()
	}
	return dir, done, err
}
