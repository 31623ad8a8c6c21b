package backend

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
)

// A server on loopback can redirect a login to another machine.
func TestTrustDoesNotFollowARedirect(t *testing.T) {
	target := &Target{TLS: &tls.Config{InsecureSkipVerify: true}, Trusts: func(host string) bool { return host == "localhost" }}
	if !target.tlsConfig("localhost", false).InsecureSkipVerify {
		t.Error("the trusted server is validated")
	}
	if cfg := target.tlsConfig("sql2", true); cfg.InsecureSkipVerify || cfg.ServerName != "sql2" {
		t.Errorf("the other server is trusted: %v, under the name %q", cfg.InsecureSkipVerify, cfg.ServerName)
	}
}

func TestARejectedCertificateNamesBothRemedies(t *testing.T) {
	target := &Target{CertificateHint: func(host string, _ error) string { return "the CA of " + host }}
	for _, cause := range []error{x509.UnknownAuthorityError{}, x509.HostnameError{Certificate: new(x509.Certificate)}, x509.CertificateInvalidError{Reason: x509.Expired}} {
		text := target.explainTLS("sql1", &tls.CertificateVerificationError{Err: cause}).Error()
		for _, want := range []string{"backend_tls.ca_file", "the CA of sql1", "the bucket's backend_tls.mode to required"} {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in: %s", want, text)
			}
		}
	}
}
