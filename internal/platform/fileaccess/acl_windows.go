package fileaccess

import (
	"errors"
	"io/fs"
	"runtime"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	ownerAndACL = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION
	shareAll    = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
)

func readACL(path string) (acl, error) {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, ownerAndACL)
	if err != nil {
		return acl{}, &fs.PathError{Op: "read the permissions of", Path: path, Err: err}
	}
	return decode(sd)
}

func decode(sd *windows.SECURITY_DESCRIPTOR) (a acl, err error) {
	if sd == nil { // a file system without ACLs
		return acl{sidEveryone, []entry{{sid: sidEveryone, rights: fullAccess}}}, nil
	}
	a.owner = sidEveryone
	if owner, _, err := sd.Owner(); err == nil && owner != nil {
		a.owner = owner.String()
	}
	list, _, err := sd.DACL()
	if err != nil || list == nil { // without an ACL, Windows allows everything
		return acl{a.owner, []entry{{sid: sidEveryone, rights: fullAccess}}}, nil
	}
	const allowedIfCondition = 9 // ACCESS_ALLOWED_CALLBACK_ACE_TYPE; its first fields match the other ACE types
	for i := range uint32(list.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &ace); err != nil {
			return acl{}, err
		}
		switch kind := ace.Header.AceType; kind {
		case windows.ACCESS_ALLOWED_ACE_TYPE, windows.ACCESS_DENIED_ACE_TYPE, allowedIfCondition:
			a.entries = append(a.entries, entry{
				sid: (*windows.SID)(unsafe.Pointer(&ace.SidStart)).String(), rights: uint32(ace.Mask),
				deny: kind == windows.ACCESS_DENIED_ACE_TYPE, inheritOnly: ace.Header.AceFlags&windows.INHERIT_ONLY_ACE != 0,
			})
		}
	}
	return a, nil
}

// grant adds an entry to an ACL. A directory's contents inherit the entry.
func grant(path string, isDir bool, e entry) (err error) {
	defer func() {
		if err != nil {
			err = &fs.PathError{Op: "change the permissions of", Path: path, Err: err}
		}
	}()
	sid, err := windows.StringToSid(e.sid)
	if err != nil {
		return err
	}
	var pinner runtime.Pinner // TrusteeValue hides the pointer from the garbage collector
	pinner.Pin(sid)
	defer pinner.Unpin()
	access := windows.EXPLICIT_ACCESS{
		AccessPermissions: windows.ACCESS_MASK(e.rights), AccessMode: windows.GRANT_ACCESS,
		Trustee: windows.TRUSTEE{TrusteeForm: windows.TRUSTEE_IS_SID, TrusteeValue: windows.TrusteeValueFromSID(sid)},
	}
	if isDir {
		access.Inheritance = windows.SUB_CONTAINERS_AND_OBJECTS_INHERIT
	}
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || sd == nil {
		return err
	}
	list, _, err := sd.DACL()
	if err != nil || list == nil { // without an ACL, everyone has access already
		return err
	}
	what, private := windows.SECURITY_INFORMATION(windows.DACL_SECURITY_INFORMATION), !inherits(list)
	if list, err = windows.ACLFromEntries([]windows.EXPLICIT_ACCESS{access}, list); err != nil {
		return err
	}
	switch {
	case private && !isDir:
		return replaceACL(path, list)
	case private: // otherwise Windows could add the parent's entries, and expose a secret
		what |= windows.PROTECTED_DACL_SECURITY_INFORMATION
	}
	return windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, what, nil, nil, list, nil)
}

// replaceACL gives a file exactly this list. Unlike SetNamedSecurityInfo, it never consults the
// parent directory.
func replaceACL(path string, list *windows.ACL) error {
	sd, err := windows.NewSecurityDescriptor()
	if err != nil {
		return err
	}
	if err := errors.Join(sd.SetDACL(list, true, false), sd.SetControl(windows.SE_DACL_PROTECTED, windows.SE_DACL_PROTECTED)); err != nil {
		return err
	}
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return err
	}
	h, err := windows.CreateFile(name, windows.READ_CONTROL|windows.WRITE_DAC, shareAll, nil, windows.OPEN_EXISTING, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return err
	}
	return errors.Join(windows.SetKernelObjectSecurity(h, windows.DACL_SECURITY_INFORMATION, sd), windows.CloseHandle(h))
}

// inherits reports whether any entry of a list comes from the parent directory.
func inherits(list *windows.ACL) bool {
	for i := range uint32(list.AceCount) {
		var ace *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(list, i, &ace) == nil && ace.Header.AceFlags&windows.INHERITED_ACE != 0 {
			return true
		}
	}
	return false
}

// attributes returns the security attributes that create an object with this descriptor.
func attributes(sddl string) (*windows.SecurityAttributes, error) {
	sd, err := windows.SecurityDescriptorFromString(sddl)
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: sd}, err
}

func currentUser() (string, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return "", err
	}
	return user.User.Sid.String(), nil
}

// accountName returns the name of a SID, or the SID if it has none.
func accountName(text string) string {
	sid, err := windows.StringToSid(text)
	if err != nil {
		return text
	}
	name, domain, _, err := sid.LookupAccount("")
	switch {
	case err != nil:
		return text
	case domain == "":
		return name
	}
	return domain + `\` + name
}

// trustedAccounts returns the SIDs of the current user and of the direct members of Administrators,
// omitting any that it cannot look up. Trusting only the group is not enough: when an administrator
// opens a protected folder, Explorer adds that person's own account to the folder's ACL.
func trustedAccounts() (sids []string) {
	if user, err := currentUser(); err == nil {
		sids = append(sids, user)
	}
	group, err := windows.StringToSid(sidAdministrators)
	if err != nil {
		return sids
	}
	name, _, _, err := group.LookupAccount("")
	getMembers := windows.NewLazySystemDLL("netapi32.dll").NewProc("NetLocalGroupGetMembers")
	if err != nil || getMembers.Find() != nil {
		return sids
	}
	const level, anyLength = 0, 0xffffffff
	var members **windows.SID // an array of LOCALGROUP_MEMBERS_INFO_0
	var count, total uint32
	status, _, _ := getMembers.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(name))), level, uintptr(unsafe.Pointer(&members)), anyLength,
		uintptr(unsafe.Pointer(&count)), uintptr(unsafe.Pointer(&total)), 0)
	if status != 0 || members == nil {
		return sids
	}
	for _, member := range unsafe.Slice(members, count) {
		sids = append(sids, member.String())
	}
	_ = windows.NetApiBufferFree((*byte)(unsafe.Pointer(members))) // it fails only for a wrong pointer
	return sids
}
