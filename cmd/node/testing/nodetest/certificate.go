package nodetest

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"sluice.internal/sluice.git/tds/tdstest"
)

// CertificateFiles makes a certificate for localhost and writes it and its key as
// PEM files.
func CertificateFiles(t *testing.T) (cert, key string) {
	t.Helper()
	c := tdstest.Certificate(t, 0)
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	write := func(name, kind string, b []byte) {
		if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(cert, "CERTIFICATE", c.Certificate[0])
	write(key, "PRIVATE KEY", der)
	return cert, key
}
