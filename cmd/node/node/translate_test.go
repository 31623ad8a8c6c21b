package node

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/tds/tdstest"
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
		got, err := BackendTarget(c, c.Effective(c.Buckets[0]))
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
		got, err := BackendTarget(c, c.Effective(c.Buckets[min(i, 1)]))
		if err != nil || got.SHA1 != allowed || got.RSAKeyExchange != allowed {
			t.Errorf("%+v, %v", got, err)
		}
		if now := os.Getenv("GODEBUG"); strings.Contains(now, "tlssha1=1") != allowed || !strings.HasPrefix(now, "http2client=1") || strings.Count(now, "tlssha1") > 1 {
			t.Errorf("GODEBUG=%s", now)
		}
	}
}

// The bundle of Amazon RDS has over a hundred certificates.
func TestBucketsShareTheirCAFile(t *testing.T) {
	dir := t.TempDir()
	bundle, file := filepath.Join(dir, "bundle.pem"), filepath.Join(dir, "sluice.yaml")
	write := func(path string, content []byte) {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(file, fmt.Appendf(nil, `
backend_tls: {mode: verify-full, ca_file: %[1]q}
buckets:
  - {id: a, host: a, max_connections: 1, databases: [a]}
  - {id: b, host: b, max_connections: 1, databases: [b], backend_tls: {ca_file: %[1]q}}
`, bundle))
	for range 2 { // the second load must see the replaced file
		authority := tdstest.Certificate(t, 0).Certificate[0]
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority})
		write(bundle, text)
		c, err := configs.Load(configs.Sources{Files: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		var pools []*x509.CertPool
		for _, b := range c.EffectiveBuckets() {
			target, err := BackendTarget(c, b)
			if err != nil {
				t.Fatal(err)
			}
			pools = append(pools, target.TLS.RootCAs)
		}
		if pools[0] != pools[1] {
			t.Error("each bucket has parsed the file")
		}
		if want := x509.NewCertPool(); !want.AppendCertsFromPEM(text) || !want.Equal(pools[0]) {
			t.Error("the buckets do not trust the file's certificate")
		}
	}
}
