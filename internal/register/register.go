// Package register reads and writes a value that is stored as a whole, in Redis for a fleet or in a node's file.
package register

import (
	"context"
	"io"
	"os"
	"time"

	"sluice.internal/sluice.git/internal/platform/atomicfile"
)

// timeout limits each call of a Value.
const timeout = 2 * time.Second

// Value is a stored value with compare-and-swap.
type Value interface {
	// Load returns the value, which is empty at first. The caller must not change it.
	Load(ctx context.Context) ([]byte, error)
	// Swap stores next, or returns false if the stored value differs from old.
	Swap(ctx context.Context, old, next []byte) (bool, error)
}

// Load is Value.Load with a timeout. A nil Value is empty.
func Load(ctx context.Context, v Value) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return v.Load(ctx)
}

// Swap is Value.Swap with a timeout.
func Swap(ctx context.Context, v Value, old, next []byte) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return v.Swap(ctx, old, next)
}

// File is the path of a Value that no other node writes, so its Swap does not compare.
type File string

// Load implements Value.
func (f File) Load(context.Context) ([]byte, error) {
	if _, err := os.Lstat(string(f)); err != nil {
		return nil, nil //nolint:nilerr // nothing was ever stored in a directory that cannot be searched
	}
	return os.ReadFile(string(f))
}

// Swap implements Value.
func (f File) Swap(_ context.Context, _, next []byte) (bool, error) {
	_, err := atomicfile.Replace(string(f), func(w io.Writer) error {
		_, err := w.Write(next)
		return err
	})
	return err == nil, err
}
