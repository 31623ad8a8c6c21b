package kerberos

import (
	"errors"
	"slices"
	"strings"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// aesTypes are the only encryption types in use, in order of preference.
var aesTypes = []int32{
	etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96,
	etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
}

func isAES(etype int32) bool { return slices.Contains(aesTypes, etype) }

var errWrongKey = errors.New("the key does not decrypt the data")

// decrypt verifies and decrypts data with an AES key, and passes the plaintext to unmarshal.
func decrypt(data types.EncryptedData, key types.EncryptionKey, usage uint32, unmarshal func([]byte) error) error {
	if !isAES(key.KeyType) || data.EType != key.KeyType {
		return errWrongKey
	}
	e, err := crypto.GetEtype(key.KeyType)
	// The library slices the ciphertext without checking its length.
	if err != nil || len(data.Cipher) <= e.GetConfounderByteSize()+e.GetHMACBitLength()/8 {
		return errWrongKey
	}
	plain, err := e.DecryptMessage(key.KeyValue, data.Cipher, usage)
	if err != nil {
		return errWrongKey
	}
	return decode(unmarshal, plain)
}

// hasFlag reports whether a flag is set. For a flag beyond the end of the bit string it returns
// false, whereas gokrb5's function panics.
func hasFlag(flags asn1.BitString, flag int) bool { return flags.At(flag) == 1 }

// principal is a name in a realm.
type principal struct {
	name  types.PrincipalName
	realm string
}

var escapeName = strings.NewReplacer(`\`, `\\`, "/", `\/`, "@", `\@`)

// String returns name@REALM, with the escapes of RFC 1964 2.1.1, so that different principals never print alike.
func (p principal) String() string {
	parts := make([]string, len(p.name.NameString))
	for i, s := range p.name.NameString {
		parts[i] = escapeName.Replace(s)
	}
	return strings.Join(parts, "/") + "@" + escapeName.Replace(p.realm)
}

// is reports whether two principals are equal, ignoring case as Active Directory does.
func (p principal) is(other principal) bool { return strings.EqualFold(p.String(), other.String()) }
