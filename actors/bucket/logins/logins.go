// Package logins verifies and throttles the logins of one bucket. It has four
// independent parts:
//
//   - [Cache] remembers the logins that SQL Server accepted, so that a client can
//     use a pooled connection without a new login.
//   - [Throttle] holds back logins that SQL Server keeps refusing.
//   - [Lockout] keeps the node from repeating a password that has changed.
//   - [RateLimiter] limits how many logins start per second.
//
// The package does no I/O and reads no clock: callers report the server's
// responses and pass the time. Nothing in it is safe for concurrent use. Clients
// choose most of a pool key, so every table has a maximum size.
package logins

import (
	"errors"
	"slices"
	"strings"

	"sluice.internal/sluice.git/backend"
)

// Digest identifies a login's credentials without revealing them.
type Digest [32]byte

// ID is everything that a server may base its decision about a login on: the
// pool key and the credentials. One name can be a different user, with a
// different password, in each contained database, so a password that was
// accepted for one key proves nothing for another.
type ID struct {
	Key    backend.Key
	Digest Digest
}

// proofKey returns the key of id in Cache.proofs. For a SQL login the key omits the digest, so a
// new password replaces the old one. An identity (Key.Holder) can have many valid tokens or
// tickets, so each gets its own entry.
func (id ID) proofKey() ID {
	if id.Key.Holder == nil {
		id.Digest = Digest{}
	}
	return id
}

// storeKey returns the key under which a login's LOGIN7 is stored. The LOGIN7 of an identity contains
// no credential, so all its clients share it.
func (id ID) storeKey() ID {
	if id.Key.Holder != nil {
		id.Digest = Digest{}
	}
	return id
}

// FoldName returns the canonical form of a name. SQL Server's usual collations
// ignore case and trailing spaces, so a limit that compared the exact text could
// be bypassed with another spelling.
func FoldName(name string) string { return strings.ToLower(strings.TrimRight(name, " ")) }

// credentialErrors are SQL Server's error numbers for a wrong password, a disabled
// or locked account, and a password that has expired or must be changed. The
// severity cannot be used instead: an inaccessible (916) or temporarily
// unavailable (976, 983, 18401, 40613) database has severity 14 too.
var credentialErrors = []int32{18456, 18470, 18486, 18487, 18488}

// BadCredentials reports whether err is a server's rejection of a login's
// credentials. Only the first error counts, because servers send the real reason
// first: 18456 also follows 4060 (cannot open database).
func BadCredentials(err error) bool {
	var refused *backend.LoginError
	if !errors.As(err, &refused) || len(refused.Errors) == 0 || refused.Master == backend.MasterAccepts {
		return false
	}
	return slices.Contains(credentialErrors, refused.Errors[0].Number)
}

// NamesAccountState reports whether err says that an account is disabled, locked or expired. Unlike error 18456, such
// an error cannot be due to the database.
func NamesAccountState(err error) bool {
	refused, _ := errors.AsType[*backend.LoginError](err)
	return BadCredentials(err) && refused.Errors[0].Number != wrongPassword
}

// resetChangesLogin is SQL Server's error for a reset after the login was altered.
const resetChangesLogin = 4021

// RejectsLogin reports whether an error of a connection reset is about the login.
func RejectsLogin(number int32) bool {
	return number == resetChangesLogin || slices.Contains(credentialErrors, number)
}

// wrongPassword is the only error in credentialErrors that depends on the password.
const wrongPassword = 18456

// putBounded sets m[k], first evicting an arbitrary entry if a new key would exceed limit.
func putBounded[K comparable, V any](m map[K]V, limit int, k K, v V) {
	if _, ok := m[k]; !ok && len(m) >= limit {
		for victim := range m {
			delete(m, victim)
			break
		}
	}
	m[k] = v
}
