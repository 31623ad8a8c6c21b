//go:build unix

package fileaccess

import (
	"io/fs"
	"os"
	"syscall"
)

// Privileged reports whether the process runs as root.
func Privileged() bool { return os.Geteuid() == 0 }

// MakeDir creates a configuration directory if it does not exist, and returns who should be able
// to read its settings and its secrets.
func MakeDir(dir string) (settings, secrets Readers, err error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return 0, 0, err
	}
	info, err := os.Stat(dir)
	if err == nil && info.Mode()&fs.ModeSetgid != 0 { // as in /etc/sluice, whose group is the service's
		return Service, Service, nil
	}
	return Anyone, Owner, err
}

// Create creates a file that must not exist yet, and opens it for writing.
func Create(path string, readers Readers) (*os.File, error) {
	mode := [...]fs.FileMode{Anyone: 0o644, Owner: 0o600, Service: 0o640}[readers]
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return nil, err
	}
	if err := f.Chmod(mode); err != nil { // the umask may have removed the group's permissions
		f.Close()
		return nil, err
	}
	return f, nil
}

// OpenTrusted opens a regular file for reading, without following a link. Unless anyOwner is set,
// the file must belong to the current user.
func OpenTrusted(path string, anyOwner bool) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && (anyOwner || int(stat.Uid) == os.Geteuid()) {
			return f, nil
		}
	}
	f.Close()
	return nil, errUntrusted
}

// Exposed returns instructions for restricting a file that every local account can
// read. For other files it returns "".
func Exposed(path string) (remedy string) {
	if info, err := os.Stat(path); err == nil && info.Mode().Perm()&0o004 != 0 {
		return "run chmod o-r on it"
	}
	return ""
}
