package fileaccess

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
)

// Well-known security identifiers (SIDs). Their names depend on the language of Windows.
const (
	sidEveryone         = "S-1-1-0"
	sidCreatorOwner     = "S-1-3-0"
	sidOwnerRights      = "S-1-3-4"
	sidInteractive      = "S-1-5-4"
	sidAuthenticated    = "S-1-5-11"
	sidSystem           = "S-1-5-18"
	sidAdministrators   = "S-1-5-32-544"
	sidUsers            = "S-1-5-32-545"
	sidTrustedInstaller = "S-1-5-80-956008885-3418522649-1831038044-1853292631-2271478464"
)

// Access rights of files and directories.
const (
	readData     = 0x1
	writeData    = 0x2 // on a directory, the right to add a file
	appendData   = 0x4 // on a directory, the right to add a subdirectory
	deleteChild  = 0x40
	deleteSelf   = 0x10000
	writeACL     = 0x40000
	writeOwner   = 0x80000
	genericAll   = 0x10000000
	genericWrite = 0x40000000
	genericRead  = 0x80000000

	// The combinations that Explorer calls Read & execute, Modify and Full control.
	readAccess   = 0x1200a9
	modifyAccess = 0x1301bf
	fullAccess   = 0x1f01ff

	// Any one right in these masks is enough to read a file's content, or to change it.
	reading = readData | genericRead | genericAll
	writing = writeData | appendData | deleteChild | deleteSelf | writeACL | writeOwner | genericWrite | genericAll
)

// acl is the owner and the discretionary ACL of a Windows file or directory.
type acl struct {
	owner   string
	entries []entry // in the order in which Windows evaluates them
}

// entry allows or denies rights to a SID.
type entry struct {
	sid         string
	rights      uint32
	deny        bool
	inheritOnly bool // the entry applies only to a directory's contents
}

// ServiceSID returns the SID of the virtual account NT SERVICE\name. Windows derives it from the
// name, so permissions can be granted before the service exists.
func ServiceSID(name string) string {
	var text []byte
	for _, unit := range utf16.Encode([]rune(strings.ToUpper(name))) {
		text = binary.LittleEndian.AppendUint16(text, unit)
	}
	sum, sid := sha1.Sum(text), "S-1-5-80"
	for word := range slices.Chunk(sum[:], 4) {
		sid += fmt.Sprint("-", binary.LittleEndian.Uint32(word))
	}
	return sid
}

// allows reports whether an account that has these SIDs gets any of the rights.
func (a acl) allows(rights uint32, sids ...string) bool {
	for _, e := range a.entries {
		switch {
		case e.inheritOnly || !slices.Contains(sids, e.sid):
		case e.deny:
			rights &^= e.rights
		case e.rights&rights != 0:
			return true
		}
	}
	return false
}

// public returns the broad groups, such as Everyone and Users, that get any of the rights.
func (a acl) public(rights uint32) (groups []string) {
	for _, sid := range []string{sidEveryone, sidAuthenticated, sidUsers, sidInteractive} {
		if a.allows(rights, sid) {
			groups = append(groups, sid)
		}
	}
	return groups
}

// allowsService reports whether a service gets any of the rights, directly or through its groups.
func (a acl) allowsService(rights uint32, sid string) bool {
	return a.allows(rights, sid, sidEveryone, sidAuthenticated, sidUsers)
}

// isTrusted reports whether a SID administers the machine or is listed in others.
func isTrusted(sid string, others []string) bool {
	return sid == sidSystem || sid == sidAdministrators || sid == sidTrustedInstaller || slices.Contains(others, sid)
}

// untrustedWriters returns the untrusted SIDs to which the ACL grants write access. For a directory,
// that includes access that new files would inherit. It ignores deny entries, because one may block
// only some members of a group that has access.
func (a acl) untrustedWriters(trusted []string) (sids []string) {
	for _, e := range a.entries {
		standsForOwner := e.sid == sidCreatorOwner || e.sid == sidOwnerRights
		if !e.deny && e.rights&writing != 0 && !standsForOwner && !isTrusted(e.sid, trusted) && !slices.Contains(sids, e.sid) {
			sids = append(sids, e.sid)
		}
	}
	return sids
}

// checkOwner returns an error with the remedy unless the owner is trusted. An owner can always
// change the ACL. The name function converts a SID to an account name.
func (a acl) checkOwner(path string, trusted []string, name func(string) string) error {
	if isTrusted(a.owner, trusted) {
		return nil
	}
	return fmt.Errorf("%s belongs to %s, who is not an administrator; delete it, or review its content and run: takeown /a /f \"%s\"", path, name(a.owner), path)
}

// checkProtected returns an error with the remedy if an account that is not trusted can change the object.
func (a acl) checkProtected(path string, trusted []string, name func(string) string) error {
	if err := a.checkOwner(path, trusted, name); err != nil {
		return err
	}
	if sids := a.untrustedWriters(trusted); sids != nil {
		return fmt.Errorf("%s can be changed by %s; review its content, and %s", path, joinAccountNames(sids, name), revocation(path, sids))
	}
	return nil
}

func joinAccountNames(sids []string, name func(string) string) string {
	var all []string
	for _, sid := range sids {
		all = append(all, name(sid))
	}
	return strings.Join(all, ", ")
}

// revocation returns the commands that revoke all access from sids. The first command converts
// inherited entries to explicit ones, because inherited entries cannot be removed.
func revocation(path string, sids []string) string {
	return fmt.Sprintf(`run icacls "%[1]s" /inheritance:d and then icacls "%[1]s" /remove:g *%[2]s`, path, strings.Join(sids, " *"))
}

// privateSDDL returns a security descriptor that inherits nothing, and gives access only to SYSTEM,
// Administrators and the grantee.
func privateSDDL(isDir bool, grantee entry) string {
	sddl, inheritance := "D:P", ""
	if isDir {
		inheritance = "OICI"
	}
	for _, e := range []entry{{sid: sidSystem, rights: fullAccess}, {sid: sidAdministrators, rights: fullAccess}, grantee} {
		sddl += fmt.Sprintf("(A;%s;%#x;;;%s)", inheritance, e.rights, e.sid)
	}
	return sddl
}
