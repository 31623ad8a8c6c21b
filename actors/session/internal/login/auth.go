package login

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
)

// Credentials hashes passwords, so that a later login can be recognized without storing its password.
// The key is random for each process, so a digest is useless outside it.
type Credentials struct{ key [32]byte }

// NewCredentials returns Credentials with a random key.
func NewCredentials() *Credentials {
	c := &Credentials{}
	_, _ = rand.Read(c.key[:]) // never fails
	return c
}

// Digest returns the digest of a user's password at one bucket.
func (c *Credentials) Digest(bucketID, user, password string) bucket.Digest {
	mac := hmac.New(sha256.New, c.key[:])
	for _, s := range [...]string{bucketID, user, password} {
		var n [8]byte
		binary.LittleEndian.PutUint64(n[:], uint64(len(s)))
		mac.Write(n[:])
		mac.Write([]byte(s))
	}
	var d bucket.Digest
	mac.Sum(d[:0])
	return d
}

// Account is a client login that the node checks by itself and maps to a login
// at the server.
type Account struct {
	Password                     bucket.Digest // equals Digest("", user, password)
	Certificate                  string        // the name that the client's certificate must have; {user} stands for the login
	NoPassword                   bool          // the certificate alone authenticates the client
	BackendUser, BackendPassword string        // if empty, the bucket's credentials are used
	Buckets                      []string      // the buckets that the account may use; empty means all
}

// Mapping replaces clients' credentials with server credentials. The zero Mapping passes them through.
type Mapping struct {
	On       bool
	Accounts map[string]Account // by user in lower case
}

// Target is the bucket that a mapped login goes to, with its own credentials.
type Target struct{ Bucket, Username, Password string }

// Map verifies a login by a Mapping, and replaces its credentials by those for the server.
func Map(m *Mapping, c *Credentials, l *tds.Login7, to Target, shown *Certificate) *refusal.Error {
	if !m.On {
		return nil
	}
	a, known := m.Accounts[strings.ToLower(l.UserName)]
	sum := c.Digest("", strings.ToLower(l.UserName), l.Password)
	// Compare even for an unknown user, so that timing does not reveal which users exist.
	right := hmac.Equal(sum[:], a.Password[:])
	if !known || !right && !(a.NoPassword && a.Certificate != "") || !a.mayUse(to.Bucket) {
		return &refusal.Error{Cause: refusal.LoginRejected, Detail: fmt.Sprintf("user %q", l.UserName)}
	}
	if !shown.isFor(a.Certificate, l.UserName) {
		return shown.refusal(l.UserName)
	}
	a.apply(l, to)
	return nil
}

// Remap gives a login the credentials for another bucket. user is the client's own name, which Map
// has verified. It returns false if the user may not use that bucket.
func Remap(m *Mapping, user string, l *tds.Login7, to Target) bool {
	if !m.On {
		return true
	}
	a, known := m.Accounts[strings.ToLower(user)]
	if !known || !a.mayUse(to.Bucket) {
		return false
	}
	a.apply(l, to)
	return true
}

func (a *Account) apply(l *tds.Login7, to Target) {
	l.UserName, l.Password = a.BackendUser, a.BackendPassword
	if l.UserName == "" {
		l.UserName, l.Password = to.Username, to.Password
	}
}

func (a *Account) mayUse(bucketID string) bool {
	for _, b := range a.Buckets {
		if strings.EqualFold(b, bucketID) {
			return true
		}
	}
	return len(a.Buckets) == 0
}
