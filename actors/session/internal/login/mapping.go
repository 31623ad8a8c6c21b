package login

import (
	"crypto/hmac"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Account is a client login that the node checks by itself and maps to a login
// at the server.
type Account struct {
	Password                     bucket.Digest // equals Digest("", user, password)
	Certificate                  string        // the name that the client's certificate must have; {user} stands for the login
	NoPassword                   bool          // the certificate alone authenticates the client
	BackendUser, BackendPassword string        // if empty, the bucket's credentials are used
	Buckets                      []string      // the buckets that the account may use; empty means all

	// Principal and Group select clients that an authenticator has identified, by name or by group
	// membership. If either is set, the login's user name and password are not used.
	Principal, Group string
	BackendHolder    *credential.Holder // if set, it replaces BackendUser and BackendPassword
}

// Mapping replaces clients' credentials with server credentials. The zero Mapping passes them through.
type Mapping struct {
	On         bool
	Accounts   map[string]Account // keyed by lowercase user name
	Identities []Account          // the first match applies
}

// Target is the bucket that a mapped login goes to, with its own credentials.
type Target struct {
	Bucket, Username, Password string
	Holder                     *credential.Holder // if set, it replaces Username and Password
}

// Map checks a client's login against the accounts in m, and overwrites the user name and password
// in l with those for the server. If the server login uses no password, Map returns the Holder of
// its credential. Map does nothing if the mapping is off.
//
// The parameter "identified" is the result of Authenticate, which is nil for a password login.
func Map(m *Mapping, c *Credentials, l *tds.Login7, identified *credential.Login, to Target, shown *Certificate) (*credential.Holder, *refusal.Error) {
	var a Account
	var ok bool
	switch {
	case !m.On:
		return nil, nil
	case identified == nil:
		a, ok = m.byPassword(c, l)
	case identified.Proof != "": // only a server could verify the token
		return nil, &refusal.Error{Cause: refusal.LoginNotSupported, Detail: "an access token with auth.mode mapped"}
	default:
		if a, ok = m.byIdentity(&identified.Identity); !ok || !a.mayUse(to.Bucket) {
			return nil, &refusal.Error{Cause: refusal.CredentialRejected, Detail: fmt.Sprintf("auth.users does not allow %q or its groups to use this bucket", l.UserName)}
		}
	}
	if !ok || !a.mayUse(to.Bucket) {
		return nil, &refusal.Error{Cause: refusal.LoginRejected, Detail: fmt.Sprintf("user %q", l.UserName)}
	}
	if !shown.matchesRule(a.Certificate, l.UserName) {
		return nil, shown.refusal(l.UserName)
	}
	return a.apply(l, to), nil
}

// Remap writes the server credentials for another bucket into l. It does not authenticate the
// client again, because Map has done that. It finds the client's account by id or, if id is nil, by
// the user name with which the client logged in. ok is false if the client may not use the bucket.
func Remap(m *Mapping, user string, id *credential.Identity, l *tds.Login7, to Target) (h *credential.Holder, ok bool) {
	if !m.On {
		return nil, true
	}
	a, ok := m.Accounts[strings.ToLower(user)]
	if id != nil {
		a, ok = m.byIdentity(id)
	}
	if !ok || !a.mayUse(to.Bucket) {
		return nil, false
	}
	return a.apply(l, to), true
}

func (m *Mapping) byPassword(c *Credentials, l *tds.Login7) (Account, bool) {
	a, known := m.Accounts[strings.ToLower(l.UserName)]
	sum := c.Digest("", strings.ToLower(l.UserName), l.Password)
	// Compare even for an unknown user, so that timing does not reveal which users exist.
	right := hmac.Equal(sum[:], a.Password[:])
	return a, known && (right || a.NoPassword && a.Certificate != "")
}

func (m *Mapping) byIdentity(id *credential.Identity) (Account, bool) {
	for _, a := range m.Identities {
		if a.hasPrincipal(id.Name) || !id.Foreign && a.hasPrincipal(id.Alias) || slices.Contains(id.Groups, a.Group) {
			return a, true
		}
	}
	return Account{}, false
}

func (a *Account) hasPrincipal(name string) bool {
	// The length check stops non-ASCII letters that fold to ASCII, such as the Kelvin sign, from matching.
	return name != "" && len(a.Principal) == len(name) && strings.EqualFold(a.Principal, name)
}

func (a *Account) apply(l *tds.Login7, to Target) *credential.Holder {
	if a.BackendUser != "" || a.BackendHolder != nil {
		to.Username = a.BackendUser
		to.Password = a.BackendPassword
		to.Holder = a.BackendHolder
	}
	l.UserName, l.Password = to.Username, to.Password
	if to.Holder != nil {
		l.UserName, l.Password = to.Holder.String(), ""
	}
	return to.Holder
}

func (a *Account) mayUse(bucketID string) bool {
	return len(a.Buckets) == 0 || slices.ContainsFunc(a.Buckets, func(b string) bool { return strings.EqualFold(b, bucketID) })
}
