package certfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// Limits of a .pfx file. Windows and OpenSSL use about 2000 iterations, and Java 10000.
const (
	maxPFXSize    = 1 << 20
	maxIterations = 2_000_000
	maxDepth      = 24 // maximum DER nesting searched; iteration counts are never this deep
)

// ErrPassword means that the password does not open a .pfx file.
var ErrPassword = errors.New("the password is wrong, or the file is damaged")

const exportAgain = "export the certificate again, with AES256-SHA256 or TripleDES-SHA1 encryption"

var (
	errSize       = fmt.Errorf("the file is too large: the limit is %d MiB", maxPFXSize>>20)
	errIterations = fmt.Errorf("the file's iteration count is too high: the limit is %d; %s", maxIterations, exportAgain)
	errTruncated  = errors.New("the file is truncated or damaged; copy it again in binary mode")
	errBER        = errors.New("the file is encoded in BER instead of DER; import it into Windows or OpenSSL, and " + exportAgain)
	errNoKey      = errors.New("the file has no private key; export the certificate again with its private key")
	errManyKeys   = errors.New("the file has more than one private key; export only the node's certificate")
	errNoLeaf     = errors.New("the file has no certificate for its private key")
	errKeyType    = errors.New("the private key is not an RSA, ECDSA or Ed25519 key")
	errCharacter  = errors.New("passwords with characters above U+FFFF, such as emoji, are not supported; export the certificate again with another password")
)

// IsPFX reports whether data begins like a PKCS #12 file: a sequence with the version 3.
func IsPFX(data []byte) bool {
	data = decodeIfBase64(data)
	if len(data) < 2 || data[0] != 0x30 {
		return false
	}
	header := 2
	if data[1] > 0x80 {
		header += int(data[1] - 0x80)
	}
	return bytes.HasPrefix(data[min(header, len(data)):], []byte{asn1.TagInteger, 1, 3})
}

// DecodePFX returns the private key of a PKCS #12 file with its certificate chain, leaf first.
func DecodePFX(data []byte, password string) (tls.Certificate, error) {
	var none tls.Certificate
	if len(data) > maxPFXSize {
		return none, errSize
	}
	data = decodeIfBase64(data)
	var file asn1.RawValue // the DER value, without trailing padding
	switch _, err := asn1.Unmarshal(data, &file); {
	case bytes.HasPrefix(data, []byte{0x30, 0x80}):
		return none, errBER
	case err != nil:
		return none, errTruncated
	case tooManyIterations(file.Bytes, false, 0):
		return none, errIterations
	case strings.ContainsFunc(password, func(r rune) bool { return r > 0xffff }):
		return none, errCharacter
	}
	key, first, others, err := pkcs12.DecodeChain(file.FullBytes, password)
	if err != nil {
		return none, explain(err)
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return none, errKeyType
	}
	chain := chainOf(signer.Public(), append([]*x509.Certificate{first}, others...))
	if chain == nil {
		return none, errNoLeaf
	}
	return pairOf(signer, chain), nil
}

// explain translates an error of the PKCS #12 library. Most can be identified only by their text.
func explain(err error) error {
	switch text := strings.TrimPrefix(err.Error(), "pkcs12: "); {
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return ErrPassword
	case text == "private key missing":
		return errNoKey
	case text == "certificate missing":
		return errNoLeaf
	case text == "expected exactly one key bag":
		return errManyKeys
	case text == "no MAC in data":
		return errors.New("a password was given, but the file has no integrity check (MAC); remove the password, or " + exportAgain)
	default:
		return fmt.Errorf("%s; %s", text, exportAgain)
	}
}

// oidData is the content type of the parts that are not encrypted (RFC 2315, section 8).
const oidData = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01"

// tooManyIterations reports whether der asks for a key derivation with more than maxIterations. The
// PKCS #12 library would neither limit nor interrupt such a derivation.
//
// An iteration count is recognized as an integer that follows an octet string (the salt). If inData
// is true, the octet strings in der contain more DER, and are searched too. A key inside an
// encrypted part cannot be checked, but Windows, OpenSSL and Java do not put keys there.
func tooManyIterations(der []byte, inData bool, depth int) bool {
	if depth > maxDepth {
		return false
	}
	var previous asn1.RawValue
	for _, e := range elements(der) {
		switch {
		case e.IsCompound, inData && e.Tag == asn1.TagOctetString:
			if tooManyIterations(e.Bytes, string(previous.FullBytes) == oidData, depth+1) {
				return true
			}
		case e.Tag == asn1.TagInteger && previous.Tag == asn1.TagOctetString:
			if new(big.Int).SetBytes(e.Bytes).Cmp(big.NewInt(maxIterations)) > 0 {
				return true
			}
		}
		previous = e
	}
	return false
}

// chainOf returns the certificate of a key followed by its issuers, or nil if there is none.
// A renewal can keep the key, so the certificate that expires last is the leaf.
func chainOf(key crypto.PublicKey, all []*x509.Certificate) []*x509.Certificate {
	var leaf *x509.Certificate
	for _, c := range all {
		if certifies(c, key) && (leaf == nil || c.NotAfter.After(leaf.NotAfter)) {
			leaf = c
		}
	}
	if leaf == nil {
		return nil
	}
	chain, used := []*x509.Certificate{leaf}, map[string]bool{string(leaf.Raw): true}
	for i := 0; i < len(chain); i++ { // a cross-signed CA has several certificates
		for _, c := range all {
			if isIssuerOf(c, chain[i]) && !used[string(c.Raw)] {
				chain, used[string(c.Raw)] = append(chain, c), true
			}
		}
	}
	return chain
}

// isIssuerOf reports whether c names ca as its issuer. Verifying the signature is the client's job.
func isIssuerOf(ca, c *x509.Certificate) bool {
	return bytes.Equal(ca.RawSubject, c.RawIssuer) || len(c.AuthorityKeyId) > 0 && bytes.Equal(ca.SubjectKeyId, c.AuthorityKeyId)
}
