// Package testcert creates certificates for test servers and emulators.
package testcert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net"
	"time"
)

// New returns a self-signed certificate (ECDSA P-256) for localhost, the loopback
// addresses and the given names. It is valid now and for a year, and can serve as its
// own root; Leaf is set.
func New(names ...string) (tls.Certificate, error) {
	names = append([]string{"localhost"}, names...)
	return Sign(x509.Certificate{
		Subject:               pkix.Name{CommonName: names[min(1, len(names)-1)]},
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
		IsCA:                  true,
		DNSNames:              names,
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}, tls.Certificate{})
}

// Sign creates a certificate from a template, signed by the given issuer, or
// self-signed if the issuer is the zero value. Unless the template sets them, the
// serial number is random and the certificate is valid now and for a year.
func Sign(form x509.Certificate, by tls.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("generate key: %w", err)
	}
	return sign(form, key, by)
}

// SQLServer returns a certificate like SQL Server's self-signed fallback, with an RSA key
// and no host name.
func SQLServer(serial int64) (tls.Certificate, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("generate key: %w", err)
	}
	return sign(x509.Certificate{SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: "SSL_Self_Signed_Fallback"}}, key, tls.Certificate{})
}

func sign(form x509.Certificate, key crypto.Signer, by tls.Certificate) (tls.Certificate, error) {
	if form.SerialNumber == nil {
		serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
		if err != nil {
			return tls.Certificate{}, fmt.Errorf("generate serial number: %w", err)
		}
		form.SerialNumber = serial
	}
	if form.NotBefore.IsZero() {
		form.NotBefore = time.Now().Add(-time.Hour)
	}
	if form.NotAfter.IsZero() {
		form.NotAfter = time.Now().AddDate(1, 0, 0)
	}
	if by.Leaf == nil {
		by = tls.Certificate{Leaf: &form, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &form, by.Leaf, key.Public(), by.PrivateKey)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("create certificate: %w", err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("parse certificate: %w", err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

// Revoke creates a DER revocation list of the serial numbers from a template, signed by
// the given issuer.
func Revoke(form x509.RevocationList, by tls.Certificate, serials ...int64) ([]byte, error) {
	form.Number = big.NewInt(1)
	form.ThisUpdate = time.Now().Add(-time.Hour)
	for _, s := range serials {
		form.RevokedCertificateEntries = append(form.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(s), RevocationTime: time.Now()})
	}
	signer, ok := by.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a key of type %T signs nothing", by.PrivateKey)
	}
	return x509.CreateRevocationList(rand.Reader, &form, by.Leaf, signer)
}

// Roots returns a pool that trusts c alone.
func Roots(c tls.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	p.AddCert(c.Leaf)
	return p
}
