package filelock

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// NoFollow opens a link itself, not its target.
const NoFollow = windows.O_FILE_FLAG_OPEN_REPARSE_POINT

// tryLock locks a byte far beyond the content, because other processes cannot read a locked range.
func tryLock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{Offset: 1 << 30})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}
