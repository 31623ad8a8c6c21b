// Package atomicfile writes files so that a crash leaves either the old or the new content.
package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Replace replaces the file at path atomically and durably, and returns the new file's FileInfo.
func Replace(path string, write func(io.Writer) error) (os.FileInfo, error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(f.Name()) }() // has no effect after the rename
	err = errors.Join(write(f), f.Sync())
	info, statErr := f.Stat()
	if err := errors.Join(err, statErr, f.Close()); err != nil {
		return nil, err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return nil, err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	_ = dir.Sync() // not every file system supports it
	return info, dir.Close()
}
