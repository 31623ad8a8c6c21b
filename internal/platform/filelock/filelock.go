// Package filelock locks files for as long as a process has them open. Getting a lock therefore proves
// that its last owner has closed the file or ended.
package filelock

import (
	"errors"
	"os"
)

// ErrLocked means that the file is locked already.
var ErrLocked = errors.New("the file is locked")

// Try locks f until it is closed. It does not wait.
func Try(f *os.File) error { return tryLock(f) }
