package login

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"

	"sluice.internal/sluice.git/actors/bucket"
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
