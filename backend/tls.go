package backend

import (
	"cmp"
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
// If the handshake validates the certificates, it stores the one that expires first in limiting.
func (t *Target) tlsConfig(host string, redirected bool, limiting **x509.Certificate) *tls.Config {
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
	if cfg.InsecureSkipVerify && (t.Trusts == nil || t.Trusts(host)) {
		return cfg
	}
	cfg.InsecureSkipVerify = true // VerifyConnection checks the certificate instead
	cfg.VerifyConnection = func(s tls.ConnectionState) (err error) {
		*limiting, err = validate(s.PeerCertificates, cfg.RootCAs, []string{cfg.ServerName, configured})
		return err
	}
	return cfg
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
	case t.Encryption == EncryptStrict && (errors.Is(err, io.EOF) || neterr.IsReset(err) || errors.As(err, new(tls.RecordHeaderError))):
		advice = "the server may not support TDS 8.0, which needs SQL Server 2022: set backend_tls.mode to verify-full instead of strict"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), neterr.IsReset(err), strings.Contains(text, "handshake failure"),
		strings.Contains(text, "signature algorithm"):
		advice = "TLS negotiation failed." + t.oldTLSAdvice()
	default:
		return err
	}
	return fmt.Errorf("%w (%s)", err, advice)
}

// certificateAdvice names the settings that can correct a certificate's faults.
func (t *Target) certificateAdvice(host string, err error) string {
	var hint string
	if t.CertificateHint != nil {
		hint = t.CertificateHint(host, err)
	}
	return cmp.Or(t.CertificateSettings, bucketCertificateSettings).Advice(err, hint)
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
