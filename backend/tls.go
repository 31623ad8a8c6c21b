package backend

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"sluice.internal/sluice.git/internal/netio/neterr"
)

// maxEncryptedPacket is the largest packet that fits a TLS record, rounded down
// to a multiple of four as servers do.
const maxEncryptedPacket = 16380

// rsaKeyExchange are the cipher suites for servers that support no others.
// crypto/tls does not offer them by default.
var rsaKeyExchange = []uint16{
	tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_RSA_WITH_AES_128_CBC_SHA256, tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA,
}

// tlsConfig returns the TLS configuration for the server at host. After a
// redirect, the certificate may have either that name or the configured one.
func (t *Target) tlsConfig(host string, redirected bool) *tls.Config {
	cfg := &tls.Config{}
	if t.TLS != nil {
		cfg = t.TLS.Clone()
	}
	cfg.DynamicRecordSizingDisabled = true
	if t.RSAKeyExchange {
		for _, s := range tls.CipherSuites() {
			cfg.CipherSuites = append(cfg.CipherSuites, s.ID)
		}
		cfg.CipherSuites = append(cfg.CipherSuites, rsaKeyExchange...)
	}
	configured := cfg.ServerName
	if configured == "" || redirected {
		cfg.ServerName = host
	}
	if t.Trusts != nil && !t.Trusts(host) {
		cfg.InsecureSkipVerify = false
	}
	if redirected && configured != "" && !cfg.InsecureSkipVerify {
		AcceptNames(cfg, host, configured)
	}
	return cfg
}

// AcceptNames makes cfg accept a valid certificate for any of several names.
func AcceptNames(cfg *tls.Config, names ...string) {
	cfg.InsecureSkipVerify = true // VerifyConnection checks the certificate instead
	cfg.VerifyConnection = func(s tls.ConnectionState) error { return verifyAny(s, cfg.RootCAs, names...) }
}

// verifyAny verifies the server's certificate as crypto/tls does, but accepts
// any of several names.
func verifyAny(s tls.ConnectionState, roots *x509.CertPool, names ...string) (err error) {
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	for _, o.DNSName = range names {
		if _, err = s.PeerCertificates[0].Verify(o); err == nil {
			return nil
		}
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
}

// explainTLS adds advice to a handshake error.
func (t *Target) explainTLS(host string, err error) error {
	var advice string
	text := err.Error()
	switch _, rejected := errors.AsType[*tls.CertificateVerificationError](err); {
	case rejected:
		advice = t.certificateAdvice(host, err)
	case strings.Contains(text, "negative serial number"):
		advice = "remove GODEBUG=x509negativeserial=0 from the environment to accept such certificates"
	case strings.Contains(text, "protocol version"):
		advice = "the server supports no allowed TLS version: update the server, or lower backend_tls.min_version"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), neterr.IsReset(err), strings.Contains(text, "handshake failure"),
		strings.Contains(text, "signature algorithm"):
		advice = "TLS negotiation failed." + t.oldTLSAdvice()
	default:
		return err
	}
	return fmt.Errorf("%w (%s)", err, advice)
}

// certificateAdvice names every remedy, because only a certificate's first fault is reported. SQL Server's self-signed
// certificate has both a wrong name and an unknown issuer.
func (t *Target) certificateAdvice(host string, err error) string {
	text := "set backend_tls.ca_file to the CA that issued the server's certificate"
	if _, wrongName := errors.AsType[x509.HostnameError](err); wrongName {
		text = "if this is the right server, set backend_tls.server_name to a name in its certificate, and backend_tls.ca_file to its CA"
	}
	if t.CertificateHint != nil {
		if hint := t.CertificateHint(host, err); hint != "" {
			text += "; " + hint
		}
	}
	return text + "; or set the bucket's backend_tls.mode to required, to encrypt without verification"
}

// oldTLSAdvice suggests the settings for old servers that are not enabled yet.
func (t *Target) oldTLSAdvice() string {
	text := " "
	if !t.SHA1 {
		text += "If the server's certificate is signed with SHA-1, like the self-signed certificates of SQL Server 2016 and earlier, replace it or set backend_tls.allow_sha1. "
	}
	if !t.RSAKeyExchange {
		text += "If the server supports only RSA key exchange, set backend_tls.allow_rsa_key_exchange. "
	}
	return strings.TrimRight(text+"SQL Server's error log may have details", " ")
}

// hostOf is the host of host:port or host\instance.
func hostOf(address string) string {
	if host, _, named := strings.Cut(address, `\`); named {
		return host
	}
	host, _, _ := net.SplitHostPort(address)
	return host
}
