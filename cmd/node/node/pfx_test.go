package node_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"software.sslmate.com/src/go-pkcs12"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestReloadOfAPFXFileWithANewPassword(t *testing.T) {
	t.Parallel()
	pfx := filepath.Join(t.TempDir(), "tls.pfx")
	renew := func(password string) (trusted string) {
		t.Helper()
		certFile, keyFile := nodetest.CertificateFiles(t)
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			t.Fatal(err)
		}
		data, err := pkcs12.Modern2023.Encode(pair.PrivateKey, pair.Leaf, nil, password)
		if err == nil {
			err = os.WriteFile(pfx, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return certFile
	}
	first := renew("first")
	c := nodetest.Config(nodetest.Bucket("bucket-001", nodetest.Server(t, sandbox.Options{}), 20, "app1"))
	c.TLS.Mode, c.TLS.CertFile, c.TLS.CertPassword = configs.TLSOn, pfx, "first"
	n := nodetest.Start(t, c)
	presents := func(cert string) {
		t.Helper()
		if err := n.Open(t, "app1", "encrypt", "true", "certificate", cert, "hostnameincertificate", "localhost").PingContext(t.Context()); err != nil {
			t.Error(err)
		}
	}
	presents(first)

	second := renew("second")
	n.Next = c
	if err := n.Reload(); err == nil || !strings.Contains(err.Error(), "the password is wrong") {
		t.Errorf("with the old password: %v", err)
	}
	presents(first)

	next := *c
	next.TLS.CertPassword = "second"
	n.Next = &next
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	presents(second)
}
