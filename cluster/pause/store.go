package pause

import (
	"context"

	"sluice.internal/sluice.git/internal/register"
)

// Store persists the pauses or the moves, so that a starting node can load them.
type Store = register.Value

// File is a Store that no other node writes.
type File = register.File

// NoFile is the Store of a node without a state directory. Every write fails with Err. If Err is nil, writes succeed,
// and the data is lost when the process exits.
type NoFile struct{ Err error }

// Load implements Store.
func (NoFile) Load(context.Context) ([]byte, error) { return nil, nil }

// Swap implements Store.
func (f NoFile) Swap(context.Context, []byte, []byte) (bool, error) { return f.Err == nil, f.Err }
