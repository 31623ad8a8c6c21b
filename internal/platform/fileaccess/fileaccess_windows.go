package fileaccess

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// Privileged reports whether the process runs as an administrator, with elevation.
func Privileged() bool {
	group, err := windows.StringToSid(sidAdministrators)
	if err != nil {
		return false
	}
	member, err := windows.Token(0).IsMember(group)
	return member && err == nil
}

// MakeDir creates a configuration directory if it does not exist, and returns who should be able
// to read its settings and its secrets.
func MakeDir(dir string) (settings, secrets Readers, err error) {
	if err := os.MkdirAll(filepath.Dir(dir), 0o750); err != nil {
		return 0, 0, err
	}
	if IsDefaultDir(dir) {
		return Anyone, Service, ServiceDir{Path: dir, Service: DefaultService}.create()
	}
	user, err := currentUser()
	if err != nil {
		return 0, 0, err
	}
	if info, err := os.Stat(dir); err == nil && info.IsDir() { // CreateDirectory denies access to a drive's root
		return Anyone, Owner, nil
	}
	return Anyone, Owner, makeDir(dir, privateSDDL(true, entry{sid: user, rights: fullAccess}))
}

// makeDir creates a directory and sets its permissions atomically.
func makeDir(dir, sddl string) error {
	name, badName := windows.UTF16PtrFromString(dir)
	sa, err := attributes(sddl)
	if err = errors.Join(badName, err); err == nil {
		err = windows.CreateDirectory(name, sa)
	}
	if err != nil {
		return &fs.PathError{Op: "mkdir", Path: dir, Err: err}
	}
	return nil
}

// Create creates a file that must not exist yet, and opens it for writing.
func Create(path string, readers Readers) (*os.File, error) {
	grantee := entry{sid: ServiceSID(DefaultService), rights: readAccess}
	switch readers {
	case Anyone:
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	case Owner:
		user, err := currentUser()
		if err != nil {
			return nil, err
		}
		grantee = entry{sid: user, rights: fullAccess}
	}
	sa, err := attributes(privateSDDL(false, grantee))
	if err != nil {
		return nil, err
	}
	return open(path, windows.GENERIC_WRITE, sa, windows.CREATE_NEW)
}

// open opens a file without following a link.
func open(path string, access uint32, sa *windows.SecurityAttributes, disposition uint32) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	h, err := windows.CreateFile(name, access, shareAll, sa, disposition, windows.FILE_ATTRIBUTE_NORMAL|windows.FILE_FLAG_OPEN_REPARSE_POINT, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

// OpenTrusted opens a regular file for reading, without following a link. Unless anyOwner is set, the file
// must belong to the current user or to Administrators (the owner of files that an elevated process
// creates).
func OpenTrusted(path string, anyOwner bool) (*os.File, error) {
	f, err := open(path, windows.GENERIC_READ, nil, windows.OPEN_EXISTING)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && (anyOwner || hasTrustedOwner(f)) {
		return f, nil
	}
	f.Close()
	return nil, errUntrusted
}

func hasTrustedOwner(f *os.File) bool {
	sd, err := windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT, ownerAndACL)
	if err != nil {
		return false
	}
	a, err := decode(sd)
	user, unknown := currentUser()
	return err == nil && unknown == nil && isTrusted(a.owner, []string{user})
}

// Exposed returns instructions for restricting a file that every local account can
// read. For other files it returns "".
func Exposed(path string) (remedy string) {
	if absolute, err := filepath.Abs(path); err == nil && path != "" { // the user may run the remedy in another directory
		path = absolute
	}
	if a, err := readACL(path); err == nil && a.public(reading) != nil {
		return revocation(path, a.public(reading))
	}
	return ""
}
