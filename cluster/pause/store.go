package pause

import (
	"context"
	"io"
	"os"

	"sluice.internal/sluice.git/internal/platform/atomicfile"
)

// Store persists the pauses or the moves, so that a starting node can load them.
type Store interface {
	// Load returns the stored value, which is empty at first.
	Load(ctx context.Context) ([]byte, error)
	// Swap is a compare-and-swap: it stores next, or returns false if the stored value differs from old.
	Swap(ctx context.Context, old, next []byte) (bool, error)
}

// File is a Store that no other node writes.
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
	_, err := atomicfile.Replace(string(f), func(w io.Writer) error {
		_, err := w.Write(next)
		return err
	})
	return err == nil, err
}

// NoFile is the Store of a node without a state directory. Every write fails with Err. If Err is nil, writes succeed,
// and the data is lost when the process exits.
type NoFile struct{ Err error }

// Load implements Store.
func (NoFile) Load(context.Context) ([]byte, error) { return nil, nil }

// Swap implements Store.
func (f NoFile) Swap(context.Context, []byte, []byte) (bool, error) { return f.Err == nil, f.Err }
