package backend

import (
	"crypto/tls"
	"testing"
)

// A server on loopback can redirect a login to another machine.
func TestTrustDoesNotFollowARedirect(t *testing.T) {
	target := &Target{TLS: &tls.Config{InsecureSkipVerify: true}, Trusts: func(host string) bool { return host == "localhost" }}
	if cfg := target.tlsConfig("localhost", false, nil); !cfg.InsecureSkipVerify || cfg.VerifyConnection != nil {
		t.Error("the trusted server is validated")
	}
	if cfg := target.tlsConfig("sql2", true, nil); cfg.VerifyConnection == nil || cfg.ServerName != "sql2" {
		t.Errorf("the other server is trusted: %v, under the name %q", cfg.VerifyConnection == nil, cfg.ServerName)
	}
}
