package realmtest

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"
)

// Bits of userAccountControl (MS-ADTS 2.2.16).
const (
	accountDisabled = 0x2
	normalAccount   = 0x200
	notDelegated    = 0x100000
)

// aesOnly is msDS-SupportedEncryptionTypes for AES-128 and AES-256.
const aesOnly = 24

// Principal returns the Kerberos name of an account.
func Principal(account string) string { return account + "@" + Name }

func dn(name string) string { return "CN=" + name + ",CN=Users,DC=sluice,DC=test" }

// AddGroup creates a global security group.
func (r *Realm) AddGroup(t testing.TB, group string) {
	t.Helper()
	r.apply(t, fmt.Sprintf("dn: %s\nchangetype: add\nobjectClass: group\nsAMAccountName: %s\n", dn(group), group))
}

// AddUser creates an account and adds it to the given groups, which must exist.
func (r *Realm) AddUser(t testing.TB, account string, groups ...string) {
	t.Helper()
	changes := []string{newAccount(account)}
	for _, group := range groups {
		changes = append(changes, change(group, "add", "member", dn(account)))
	}
	r.apply(t, changes...)
}

// AddService creates an account that owns SPNs, such as MSSQLSvc/localhost:1433.
func (r *Realm) AddService(t testing.TB, account string, spns ...string) {
	t.Helper()
	r.apply(t, newAccount(account), change(account, "replace", "servicePrincipalName", spns...))
}

// AllowDelegation adds SPNs to those that a service may delegate to. This is
// constrained delegation without protocol transition ("Kerberos only").
func (r *Realm) AllowDelegation(t testing.TB, account string, spns ...string) {
	t.Helper()
	r.apply(t, change(account, "add", "msDS-AllowedToDelegateTo", spns...))
}

// Disable disables an account. It clears the flag set by MarkSensitive.
func (r *Realm) Disable(t testing.TB, account string) {
	t.Helper()
	r.apply(t, change(account, "replace", "userAccountControl", fmt.Sprint(normalAccount|accountDisabled)))
}

// MarkSensitive sets "Account is sensitive and cannot be delegated".
func (r *Realm) MarkSensitive(t testing.TB, account string) {
	t.Helper()
	r.apply(t, change(account, "replace", "userAccountControl", fmt.Sprint(normalAccount|notDelegated)))
}

// RemoveFromGroup ends a membership. Tickets from earlier logins still list the group.
func (r *Realm) RemoveFromGroup(t testing.TB, account, group string) {
	t.Helper()
	r.apply(t, change(group, "delete", "member", dn(account)))
}

// ChangeKey gives a service new keys, which invalidates its keytabs. Realm.Login
// no longer works for that account.
func (r *Realm) ChangeKey(t testing.TB, account, password string) {
	t.Helper()
	r.apply(t, fmt.Sprintf("dn: %s\nchangetype: modify\nreplace: unicodePwd\nunicodePwd:: %s\n", dn(account), encodePassword(password)))
}

// SID returns the security identifier of an account or group, as S-1-5-21-....
func (r *Realm) SID(t testing.TB, name string) string {
	t.Helper()
	out := r.run(t, "", r.ldb("ldbsearch", "--scope=base", "--basedn="+dn(name), "objectSid")...)
	sid := regexp.MustCompile(`S-1-[0-9-]+`).FindString(out)
	if sid == "" {
		t.Fatalf("%s has no SID:\n%s", name, out)
	}
	return sid
}

// Keytab exports an account's current keys, under the account's name, to a new file.
func (r *Realm) Keytab(t testing.TB, account string) (path string) {
	t.Helper()
	path = r.newPath(".keytab")
	r.run(t, "", "samba-tool", "domain", "exportkeytab", path, "--principal="+account, "--configfile="+r.path("smb.conf"))
	return path
}

// apply changes the directory with LDIF records. The KDC sees the changes immediately.
func (r *Realm) apply(t testing.TB, records ...string) {
	t.Helper()
	r.run(t, strings.Join(records, "\n"), r.ldb("ldbmodify")...)
}

func (r *Realm) ldb(program string, args ...string) []string {
	return append([]string{program, "--configfile=" + r.path("smb.conf"), "--url=" + r.path("private/sam.ldb")}, args...)
}

func newAccount(account string) string {
	return fmt.Sprintf(`dn: %s
changetype: add
objectClass: user
sAMAccountName: %s
userAccountControl: %d
msDS-SupportedEncryptionTypes: %d
unicodePwd:: %s
`, dn(account), account, normalAccount, aesOnly, encodePassword(Password))
}

func change(name, operation, attribute string, values ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "dn: %s\nchangetype: modify\n%s: %s\n", dn(name), operation, attribute)
	for _, value := range values {
		fmt.Fprintf(&b, "%s: %s\n", attribute, value)
	}
	return b.String()
}

// encodePassword returns the LDIF value of unicodePwd (MS-ADTS 3.1.1.3.1.5.1).
func encodePassword(password string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(`"` + password + `"`)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return base64.StdEncoding.EncodeToString(b)
}
