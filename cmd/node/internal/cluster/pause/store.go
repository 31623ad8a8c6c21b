package pause

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

// Store persists the pauses or the moves, so that a starting node can load them.
type Store interface {
	// Load returns the stored value, which is empty at first.
	Load(ctx context.Context) ([]byte, error)
	// Swap is a compare-and-swap: it stores next, or returns false if the stored value differs from old.
	Swap(ctx context.Context, old, next []byte) (bool, error)
}

// File is a Store that no other node writes. The empty File stores nothing, so the data is lost
// when the process exits.
type File string

// Load implements Store.
func (f File) Load(context.Context) ([]byte, error) {
	if _, err := os.Lstat(string(f)); err != nil {
		return nil, nil //nolint:nilerr // a directory that cannot be searched has never taken a pause
	}
	return os.ReadFile(string(f))
}

// Swap implements Store.
func (f File) Swap(_ context.Context, _, next []byte) (bool, error) {
	if f == "" {
		return true, nil
	}
	tmp, err := os.CreateTemp(filepath.Dir(string(f)), filepath.Base(string(f))+".*")
	if err != nil {
		return false, err
	}
	_, err = tmp.Write(next)
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err == nil {
		err = os.Rename(tmp.Name(), string(f))
	}
	if err != nil {
		_ = os.Remove(tmp.Name())
	}
	return err == nil, err
}
