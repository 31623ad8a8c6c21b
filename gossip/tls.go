package gossip

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strings"
	"time"
)

// Every node derives the same CA from the secret key and issues its own leaf
// certificate. Holding the key therefore proves membership, and no certificates need to
// be distributed. Anyone who obtains the key can impersonate any peer, as with the
// gossip packets that the same key encrypts.

// peerName is the name in every leaf certificate. The hello identifies the actual peer.
const peerName = "sluice-peer"

// Both sides verify certificates at the fixed time certTime, so that links do not
// depend on clocks.
var (
	certFrom  = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	certUntil = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	certTime  = time.Date(2050, 1, 1, 0, 0, 0, 0, time.UTC)
)

// deriveCA derives the CA from a key. The cluster name is not an input, so that a
// wrong name can be distinguished from a wrong key.
func deriveCA(key []byte) (ed25519.PrivateKey, *x509.Certificate, error) {
	seed, err := hkdf.Key(sha256.New, key, nil, "sluice peer links v1", ed25519.SeedSize)
	if err != nil {
		return nil, nil, fmt.Errorf("derive peer link key: %w", err)
	}
	private := ed25519.NewKeyFromSeed(seed)
	form := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "sluice peers"},
		NotBefore:             certFrom,
		NotAfter:              certUntil,
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	cert, err := sign(form, form, private.Public(), private)
	return private, cert, err
}

func sign(form, parent *x509.Certificate, public any, private ed25519.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, form, parent, public, private)
	if err != nil {
		return nil, fmt.Errorf("sign peer link certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// tlsConfig returns a configuration for both dialing and accepting.
func tlsConfig(key []byte) (*tls.Config, error) {
	caKey, ca, err := deriveCA(key)
	if err != nil {
		return nil, err
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate peer link key: %w", err)
	}
	leaf, err := sign(&x509.Certificate{ // x509 chooses a random serial number
		Subject:     pkix.Name{CommonName: peerName},
		DNSNames:    []string{peerName},
		NotBefore:   certFrom,
		NotAfter:    certUntil,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca, public, caKey)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Time:                   func() time.Time { return certTime },
		Certificates:           []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}},
		RootCAs:                pool,
		ServerName:             peerName,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              pool,
		SessionTicketsDisabled: true,
	}, nil
}

// handshakeError classifies handshake failures that indicate a key mismatch.
func handshakeError(err error) error {
	var (
		unknown x509.UnknownAuthorityError
		plain   tls.RecordHeaderError
		alert   tls.AlertError
	)
	switch {
	case errors.As(err, &plain):
		return fmt.Errorf("the peer does not use TLS, but this node has a secret key: %w: %w", errOtherKey, err)
	case errors.As(err, &unknown), errors.As(err, &alert), strings.Contains(err.Error(), "remote error: tls:"):
		return fmt.Errorf("handshake: %w: %w", errOtherKey, err)
	case errors.Is(err, io.EOF):
		return fmt.Errorf("connection closed during the TLS handshake; the peer may have no secret key: %w", err)
	}
	return fmt.Errorf("handshake: %w", err)
}

// alertError applies handshakeError to the first reads and writes after a handshake. In
// TLS 1.3, the client learns only then that it was rejected.
func alertError(err error) error {
	if strings.Contains(err.Error(), "remote error: tls:") {
		return handshakeError(err)
	}
	return err
}
