package configs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds/tdstest"
)

func TestWindowsCertificatesAreExplained(t *testing.T) {
	write := func(name, data string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const start = "\x30\x82\x09\xc7\x02\x01\x03\x30\x82\x09\x7d" + pkcs7Data + "\xa0\x82"
	pfx, renamed, other := write("node.PFX", start), write("node.crt", start), write("node.pem", "text")
	der := write("ca.cer", string(tdstest.Certificate(t, 0).Certificate[0]))
	for _, tc := range []struct{ cert, key, ca, want string }{
		{cert: pfx, want: "openssl pkcs12"},
		{cert: renamed, key: renamed, want: "openssl pkcs12"},
		{cert: other, key: pfx, want: "must be a PEM private key: this is a PKCS #12"},
		{ca: der, want: "openssl x509 -inform der"},
		{cert: other, key: other, want: "failed to find any PEM data"},
	} {
		text := fmt.Sprintf("buckets: [{id: b1, host: sql1, max_connections: 1}]\ntls: {cert_file: %q, key_file: %q}\nbackend_tls: {mode: verify-full, ca_file: %q}", tc.cert, tc.key, tc.ca)
		if _, err := Load(Sources{Files: []string{write("proxy.yaml", text)}}); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
