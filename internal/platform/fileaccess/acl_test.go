package fileaccess

import (
	"slices"
	"strings"
	"testing"
)

func TestServiceSID(t *testing.T) {
	if got := ServiceSID("TrustedInstaller"); got != sidTrustedInstaller {
		t.Errorf("got %s", got)
	}
}

func TestACLs(t *testing.T) {
	const me, other = "S-1-5-21-1-2-3-1000", "S-1-5-21-1-2-3-1001"
	with := func(owner string, e ...entry) acl {
		return acl{owner, append(e, entry{sid: sidSystem, rights: fullAccess}, entry{sid: sidCreatorOwner, rights: genericAll, inheritOnly: true})}
	}
	for name, tt := range map[string]struct {
		acl     acl
		readers []string
		refusal string
	}{
		"private":                {acl: with(sidAdministrators, entry{sid: me, rights: fullAccess}, entry{sid: other, rights: readAccess})},
		"in Program Files":       {acl: with(sidTrustedInstaller, entry{sid: sidUsers, rights: readAccess}), readers: []string{sidUsers}},
		"in ProgramData":         {with(me, entry{sid: sidUsers, rights: readAccess}, entry{sid: sidUsers, rights: 0x116}), []string{sidUsers}, "/remove:g *" + sidUsers},
		"owned by another user":  {acl: with(other), refusal: "takeown"},
		"new files are writable": {acl: with(me, entry{sid: sidAuthenticated, rights: genericAll, inheritOnly: true}), refusal: sidAuthenticated},
		"ACL is writable":        {acl: with(me, entry{sid: other, rights: writeACL}), refusal: other},
		"reading is denied":      {acl: with(me, entry{sid: sidEveryone, rights: readData, deny: true}, entry{sid: sidEveryone, rights: readAccess})},
	} {
		if got := tt.acl.public(reading); !slices.Equal(got, tt.readers) {
			t.Errorf("%s: readers %v", name, got)
		}
		if got := tt.acl.allowsService(reading, ServiceSID("x")); got != (tt.readers != nil) {
			t.Errorf("%s: the service can read: %v", name, got)
		}
		err := tt.acl.checkProtected("dir", []string{me}, strings.ToUpper)
		if (err == nil) != (tt.refusal == "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPrivateDirectoryInheritsNothing(t *testing.T) {
	const want = "D:P(A;OICI;0x1f01ff;;;S-1-5-18)(A;OICI;0x1f01ff;;;S-1-5-32-544)(A;OICI;0x1301bf;;;S-1-5-80-1)"
	if got := privateSDDL(true, entry{sid: "S-1-5-80-1", rights: modifyAccess}); got != want {
		t.Errorf("got %s", got)
	}
}
