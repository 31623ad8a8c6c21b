package pause

import "context"

// NoFile is the register of a node without a state directory. Every write fails with Err. If Err is nil, writes succeed,
// and the data is lost when the process exits.
type NoFile struct{ Err error }

// Load implements register.Value.
func (NoFile) Load(context.Context) ([]byte, error) { return nil, nil }

// Swap implements register.Value.
func (f NoFile) Swap(context.Context, []byte, []byte) (bool, error) { return f.Err == nil, f.Err }
