// Package recovery encodes and decodes the state values with which a client recovers its session on
// another node (MS-TDS 2.2.7.21). Clients store the values, so they are encrypted and authenticated
// with the fleet's secret, and each is valid for one login only.
package recovery

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Keys are derived from the fleet's shared secrets. Values are sealed with the first key, and can be
// opened with any.
type Keys struct{ masters [][]byte }

// NewKeys returns the keys of a fleet, nil without a secret. Empty secrets do
// not count.
func NewKeys(fleet string, secrets ...[]byte) (*Keys, error) {
	k := &Keys{}
	for _, s := range secrets {
		if len(s) == 0 {
			continue
		}
		master, err := hkdf.Key(sha256.New, s, nil, "sluice session recovery of "+fleet, sha256.Size)
		if err != nil {
			return nil, fmt.Errorf("recovery: %w", err)
		}
		k.masters = append(k.masters, master)
	}
	if len(k.masters) == 0 {
		return nil, nil
	}
	return k, nil
}

// Login identifies the credentials and database that a session belongs to.
type Login struct{ Bucket, User, Password, Database string }

// Bound holds the keys of one login, one for each secret.
type Bound []Key

// Key seals the sessions of one login. Without the fleet's secret it reveals nothing about the
// password.
type Key [sha256.Size]byte

// Bind returns the keys of a login.
func (k *Keys) Bind(l Login) Bound {
	all := make(Bound, len(k.masters))
	for i, master := range k.masters {
		mac := hmac.New(sha256.New, master)
		for _, s := range [...]string{l.Bucket, l.User, l.Password, l.Database} {
			var n [8]byte
			binary.LittleEndian.PutUint64(n[:], uint64(len(s)))
			mac.Write(n[:])
			mac.Write([]byte(s))
		}
		mac.Sum(all[i][:0])
	}
	return all
}

// errForeign means that the session state belongs to another login, or is damaged.
var errForeign = errors.New("recovery: the session state belongs to another login")

// overhead is the number of bytes that sealing adds: a nonce and a tag.
const overhead = 12 + 16

func (k *Key) aead() (cipher.AEAD, error) {
	block, err := aes.NewCipher(k[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (k *Key) seal(dst, plain []byte) ([]byte, error) {
	a, err := k.aead()
	if err != nil {
		return nil, err
	}
	return a.Seal(dst, nil, plain, nil), nil
}

func (b Bound) open(sealed []byte) ([]byte, error) {
	for i := range b {
		a, err := b[i].aead()
		if err != nil {
			return nil, err
		}
		if plain, err := a.Open(nil, nil, sealed, nil); err == nil {
			return plain, nil
		}
	}
	return nil, errForeign
}
