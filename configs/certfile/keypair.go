package certfile

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"strings"
)

// Errors of a private key's file.
var (
	ErrOtherKey     = errors.New("the private key does not match any certificate in the file")
	errEncryptedKey = errors.New("the key is encrypted; decrypt it, or use a .pfx file")
	errNoPEMKey     = errors.New("no private key found in PEM format")
)

// KeyPair returns the first private key of a PEM file, with its chain. If the key's certificate is not the first, the
// chain is put in order.
func KeyPair(certificates []*x509.Certificate, keyFile []byte) (tls.Certificate, error) {
	key, err := privateKey(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	if !certifies(certificates[0], key.Public()) {
		if certificates = chainOf(key.Public(), certificates); certificates == nil {
			return tls.Certificate{}, ErrOtherKey
		}
	}
	return pairOf(key, certificates), nil
}

func privateKey(data []byte) (crypto.Signer, error) {
	blocks, err := Blocks(data)
	if err != nil {
		return nil, err
	}
	for _, b := range blocks {
		if !strings.HasSuffix(b.Type, "PRIVATE KEY") {
			continue
		}
		key, err := parseKey(b.Block)
		if err != nil {
			return nil, atLine(b.Line, err)
		}
		return key, nil
	}
	return nil, errNoPEMKey
}

// parseKey tries each encoding, as crypto/tls does, because labels are not reliable.
func parseKey(b pem.Block) (crypto.Signer, error) {
	if strings.Contains(b.Type+b.Headers["Proc-Type"], "ENCRYPTED") {
		return nil, errEncryptedKey
	}
	if key, err := x509.ParsePKCS1PrivateKey(b.Bytes); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(b.Bytes); err == nil {
		return key, nil
	}
	key, _ := x509.ParsePKCS8PrivateKey(b.Bytes) // nil after an error
	if signer, ok := key.(crypto.Signer); ok {
		return signer, nil
	}
	return nil, errKeyType
}

func certifies(c *x509.Certificate, key crypto.PublicKey) bool {
	own, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && own.Equal(key)
}

func pairOf(key crypto.Signer, chain []*x509.Certificate) tls.Certificate {
	pair := tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	for _, c := range chain {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair
}
