//go:build unix

package handover

// Available returns why this system cannot upgrade a node in place, or nil.
func Available() error { return nil }
