package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// clientTLS holds the node's certificate, and the revocation lists for client certificates.
type clientTLS struct {
	log         *slog.Logger
	certificate atomic.Pointer[tls.Certificate] // nil without encryption
	revocations atomic.Pointer[configs.Revocations]
}

// load returns the TLS configuration for clients, nil for no encryption. Each
// handshake uses the certificate that is current at that moment.
func (s *clientTLS) load(c *configs.Config, log *slog.Logger) (*tls.Config, error) {
	s.log = log
	if c.TLS.Mode == configs.TLSOff {
		return nil, nil
	}
	cert, err := loadCertificate(c)
	if err != nil {
		return nil, err
	}
	s.setCertificate(cert)
	t, revoked, err := s.config(c)
	s.revocations.Store(revoked)
	return t, err
}

// config returns the TLS configuration for clients, and the revocation lists for their
// certificates, nil if there are none.
func (s *clientTLS) config(c *configs.Config) (*tls.Config, *configs.Revocations, error) {
	t := &tls.Config{
		MinVersion: c.TLS.MinTLSVersion(), CipherSuites: c.TLS.CipherSuites(),
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.certificate.Load(), nil },
	}
	if c.TLS.ClientCAFile == "" {
		return t, nil, nil
	}
	pool, err := configs.LoadCertPool(c.TLS.ClientCAFile)
	if err != nil {
		return nil, nil, fmt.Errorf("tls.client_ca_file: %w", err)
	}
	t.ClientCAs, t.ClientAuth = pool, tls.RequireAndVerifyClientCert
	t.SessionTicketsDisabled = true // a resumed TLS session would skip the request for a client certificate
	if c.TLS.ClientCRLFile == "" {
		return t, nil, nil
	}
	revoked, err := configs.LoadRevocations(c.TLS.ClientCRLFile, c.TLS.ClientCAFile)
	if err != nil {
		return nil, nil, fmt.Errorf("tls.client_crl_file: %w", err)
	}
	if warning := revocationWarning(revoked.Till(), time.Now()); warning != "" {
		s.log.Warn(warning)
	}
	t.VerifyConnection = func(state tls.ConnectionState) error { return revoked.Check(state.VerifiedChains, time.Now()) }
	return t, revoked, nil
}

// setCertificate makes cert the certificate that clients get from now on.
func (s *clientTLS) setCertificate(cert *tls.Certificate) {
	if warning := certificateWarning(cert.Leaf, time.Now()); warning != "" {
		s.log.Warn(warning)
	}
	s.certificate.Store(cert)
}

// reload reads the certificate and the other TLS files of the new configuration c, but changes nothing
// yet. Calling the returned function switches to them, and passes the new tls.Config to install.
func (s *clientTLS) reload(old, c *configs.Config, install func(*tls.Config)) (use func(), err error) {
	cert := s.certificate.Load()
	if cert == nil {
		return func() {}, nil // enabling encryption needs a restart
	}
	if c.TLS.CertFile != "" || old.TLS.CertFile != "" {
		cert, err = loadCertificate(c)
	} else {
		err = checkCipherSuites(cert, c)
	}
	if err != nil {
		return nil, err
	}
	t, revoked, err := s.config(c)
	return func() {
		if cert != s.certificate.Load() {
			s.setCertificate(cert)
		}
		s.revocations.Store(revoked)
		install(t)
	}, err
}

func loadCertificate(c *configs.Config) (*tls.Certificate, error) {
	load := c.TLS.LoadCertificate
	if c.TLS.CertFile == "" {
		load = func() (tls.Certificate, error) { return selfSigned(c.Proxy.InstanceID) }
	}
	cert, err := load()
	if err != nil {
		return nil, fmt.Errorf("TLS certificate: %w", err)
	}
	return &cert, checkCipherSuites(&cert, c)
}

// checkCipherSuites fails if no allowed cipher suite is compatible with the certificate.
func checkCipherSuites(cert *tls.Certificate, c *configs.Config) error {
	ids := c.TLS.CipherSuites()
	kind := "ECDSA"
	if cert.Leaf.PublicKeyAlgorithm == x509.RSA {
		kind = "RSA"
	}
	if len(ids) == 0 || slices.ContainsFunc(ids, func(id uint16) bool { return strings.Contains(tls.CipherSuiteName(id), "_"+kind+"_") }) {
		return nil
	}
	return fmt.Errorf("tls.ciphers has no cipher suite for the certificate's %s key: add one with %s in its name, such as ECDHE-%s-AES128-GCM-SHA256", kind, kind, kind)
}

// CheckCertificate fails if the configured certificate would prevent a node from starting.
func CheckCertificate(c *configs.Config) error {
	if c.TLS.Mode == configs.TLSOff {
		return nil
	}
	_, err := loadCertificate(c)
	return err
}

// CertificateWarnings returns a node's warnings about the configured certificate and revocation
// lists.
func CertificateWarnings(c *configs.Config) (warnings []string) {
	if c.TLS.Mode == configs.TLSOff {
		return nil
	}
	cert, err := loadCertificate(c)
	if err != nil {
		return []string{err.Error() + ": the node will not start"}
	}
	now := time.Now()
	if warning := certificateWarning(cert.Leaf, now); warning != "" {
		warnings = append(warnings, warning)
	}
	if c.TLS.ClientCRLFile == "" {
		return warnings
	}
	revoked, err := configs.LoadRevocations(c.TLS.ClientCRLFile, c.TLS.ClientCAFile)
	if err != nil {
		return append(warnings, err.Error()+": the node will not start")
	}
	if warning := revocationWarning(revoked.Till(), now); warning != "" {
		warnings = append(warnings, warning)
	}
	return warnings
}

// revocationWarning returns a warning if a revocation list has expired or soon will, "" if not. till is the
// earliest expiry of all lists.
func revocationWarning(till, now time.Time) string {
	const soon = 24 * time.Hour // revocation lists are often reissued weekly
	switch {
	case till.IsZero() || till.Sub(now) >= soon:
		return ""
	case now.After(till):
		return "a revocation list in tls.client_crl_file has expired; it was valid until " + formatUTC(till) + ": client certificates from its CA are rejected"
	}
	return "a revocation list in tls.client_crl_file expires on " + formatUTC(till) + ": client certificates from its CA will then be rejected"
}

func formatUTC(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }

func certificateWarning(c *x509.Certificate, now time.Time) string {
	switch {
	case now.After(c.NotAfter):
		return "the TLS certificate has expired; it was valid until " + formatUTC(c.NotAfter) + ": clients that validate it cannot connect"
	case now.Before(c.NotBefore):
		return "the TLS certificate is not valid before " + formatUTC(c.NotBefore) + ": clients that validate it cannot connect"
	case c.NotAfter.Sub(now) < backend.ExpiryWarningPeriod:
		return "the TLS certificate expires on " + formatUTC(c.NotAfter)
	}
	return ""
}

// selfSigned makes a certificate for name and the loopback addresses.
func selfSigned(name string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	names := []string{name, "localhost"}
	if strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		names = names[1:] // certificates allow only ASCII host names
	}
	t := x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		DNSNames:    names,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().AddDate(1, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, &t, &t, &key.PublicKey, key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
