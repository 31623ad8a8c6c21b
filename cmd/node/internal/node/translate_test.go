package node

import (
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// A target has one server name for the login and one for the certificate. Neither comes from the
// client.
func TestTargetNames(t *testing.T) {
	for _, tc := range []struct{ host, configured, login, certificate string }{
		{"db.example", "", "db.example", ""}, // empty: the name of the dialed host
		{"db.example", "db.example", "db.example", ""},
		{"db.example", "cert.example", "db.example", "cert.example"},
		{"10.1.2.3", "", "10.1.2.3", ""},
		{"10.1.2.3", "srv.database.windows.net", "srv.database.windows.net", "srv.database.windows.net"},
	} {
		c := configs.Defaults()
		c.Buckets = []configs.Bucket{{ID: "b", Host: tc.host, MaxConnections: 1, BackendTLS: &configs.BackendTLS{ServerName: tc.configured}}}
		got, err := newBackendTarget(c, c.Effective(c.Buckets[0]))
		if err != nil {
			t.Fatal(err)
		}
		if got.LoginName() != tc.login || got.TLS.ServerName != tc.certificate {
			t.Errorf("%+v: login %q, certificate %q", tc, got.LoginName(), got.TLS.ServerName)
		}
	}
}

// A bucket can allow old servers even if other buckets do not.
func TestOldServersAreAllowed(t *testing.T) {
	t.Setenv("GODEBUG", "http2client=1")
	c := configs.Defaults()
	c.Buckets = []configs.Bucket{
		{ID: "new", Host: "a", MaxConnections: 1},
		{ID: "old", Host: "b", MaxConnections: 1, BackendTLS: &configs.BackendTLS{AllowSHA1: true, AllowRSAKeyExchange: true}},
	}
	for i, allowed := range []bool{false, true, true} {
		got, err := newBackendTarget(c, c.Effective(c.Buckets[min(i, 1)]))
		if err != nil || got.SHA1 != allowed || got.RSAKeyExchange != allowed {
			t.Errorf("%+v, %v", got, err)
		}
		if now := os.Getenv("GODEBUG"); strings.Contains(now, "tlssha1=1") != allowed || !strings.HasPrefix(now, "http2client=1") || strings.Count(now, "tlssha1") > 1 {
			t.Errorf("GODEBUG=%s", now)
		}
	}
}
