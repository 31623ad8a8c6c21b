//go:build !linux

package signals

import (
	"os/signal"
	"syscall"
)

// Ignore ignores signals in this process and in any binary that it executes.
func Ignore(signals ...syscall.Signal) error {
	for _, s := range signals {
		signal.Ignore(s)
	}
	return nil
}

// restore makes the signals terminate the process again.
func restore(signals ...syscall.Signal) error {
	for _, s := range signals {
		signal.Reset(s)
	}
	return nil
}
