package fileaccess

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/windows"
)

// DefaultDir returns the directory of DefaultService, which is in ProgramData.
func DefaultDir() string {
	data, _ := windows.KnownFolderPath(windows.FOLDERID_ProgramData, windows.KF_FLAG_DEFAULT)
	return filepath.Join(cmp.Or(data, `C:\ProgramData`), DefaultService)
}

// IsDefaultDir reports whether an absolute path names DefaultDir.
func IsDefaultDir(dir string) bool { return strings.EqualFold(filepath.Clean(dir), DefaultDir()) }

// CheckOwner returns an error if dir belongs to an account that is neither an administrator nor the
// current user. Any user can create a directory in ProgramData, and put a configuration in it.
func CheckOwner(dir string) error {
	a, err := readACL(dir)
	if errors.Is(err, fs.ErrNotExist) || isTrusted(a.owner, nil) {
		return nil
	} else if err != nil {
		return err
	}
	return a.checkOwner(dir, trustedAccounts(), accountName)
}

// ServiceDir is the directory of a Windows service.
type ServiceDir struct {
	Path    string // absolute path
	Service string
}

// maxEntries limits the number of entries in a ServiceDir, because the service can read them all.
const maxEntries = 5000

// create creates the directory, or checks an existing one.
func (d ServiceDir) create() error {
	if !Privileged() {
		return fmt.Errorf("only an administrator can write to %s; open the prompt with \"Run as administrator\", or choose another --dir", d.Path)
	}
	err := d.makeDir(d.Path, readAccess)
	if errors.Is(err, fs.ErrExist) {
		return d.Check()
	}
	return err
}

func (d ServiceDir) makeDir(path string, rights uint32) error {
	return makeDir(path, "O:"+sidAdministrators+privateSDDL(true, entry{sid: ServiceSID(d.Service), rights: rights}))
}

// Check returns an error with the remedy if an account other than an administrator or the service
// can change anything in the directory.
func (d ServiceDir) Check() error {
	trusted, count := append(trustedAccounts(), ServiceSID(d.Service)), 0
	return filepath.WalkDir(d.Path, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if count++; count > maxEntries {
			return fmt.Errorf("%s contains more than %d files; give the service a directory of its own", d.Path, maxEntries)
		}
		if !e.IsDir() && !e.Type().IsRegular() { // a link's owner could redirect it later
			return fmt.Errorf("%s is a link; replace it by a real file or directory", path)
		}
		a, err := readACL(path)
		if err != nil {
			return err
		}
		return a.checkProtected(path, trusted, accountName)
	})
}

// Grant gives the service read access to d and to files, and modify access to the directories in
// writable. It creates those directories if necessary. It also makes Administrators the owner of d, so
// that CheckOwner passes whichever user runs it.
func (d ServiceDir) Grant(files, writable []string) error {
	sid := ServiceSID(d.Service)
	if err := grant(d.Path, true, entry{sid: sid, rights: readAccess}); err != nil {
		return err
	}
	owner, err := windows.StringToSid(sidAdministrators)
	if err == nil {
		err = windows.SetNamedSecurityInfo(d.Path, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION, owner, nil, nil, nil)
	}
	if err != nil {
		return &fs.PathError{Op: "change the owner of", Path: d.Path, Err: err}
	}
	for _, dir := range writable {
		err := d.makeDir(dir, modifyAccess)
		if errors.Is(err, fs.ErrExist) {
			err = grant(dir, true, entry{sid: sid, rights: modifyAccess})
		}
		if err != nil {
			return err
		}
	}
	for _, file := range files { // needed for files that are outside the directory, or inherit no permissions
		a, err := readACL(file)
		if err == nil && !a.allowsService(reading, sid) {
			err = grant(file, false, entry{sid: sid, rights: readAccess})
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// ProgramWarnings describes what is wrong with the permissions of a service's binary.
func ProgramWarnings(path, service string) (warnings []string) {
	const remedy = `; uninstall the service, copy the binary to C:\Program Files\Sluice, and install it from there`
	file, err := readACL(path)
	dir, dirErr := readACL(filepath.Dir(path))
	if err = errors.Join(err, dirErr); err != nil {
		return []string{err.Error()}
	}
	if groups := slices.Concat(file.public(writing), dir.public(writing)); groups != nil {
		warnings = append(warnings, fmt.Sprintf("%s can replace %s, and so read the service's secrets%s", accountName(groups[0]), path, remedy))
	}
	if !file.allowsService(reading, ServiceSID(service)) {
		warnings = append(warnings, fmt.Sprintf("the service has no permission to run %s%s", path, remedy))
	}
	return warnings
}
