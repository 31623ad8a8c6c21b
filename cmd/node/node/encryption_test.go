package node_test

import (
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// TestClientsEncryptAsConfigured tries each encryption mode of go-mssqldb with each tls.mode. This
// driver verifies the certificate even if only the login is encrypted.
func TestClientsEncryptAsConfigured(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	certFile, keyFile := nodetest.CertificateFiles(t)
	type way struct {
		encrypt string
		trusts  bool // the client trusts the node's certificate
	}
	ways := []way{{"disable", false}, {"false", false}, {"false", true}, {"true", false}, {"true", true}, {"strict", true}}
	for _, tc := range []struct {
		mode   configs.TLSMode
		served []bool // whether the login succeeds, by encryption mode
	}{
		{configs.Defaults().TLS.Mode, []bool{true, false, true, false, true, true}},
		{configs.TLSOff, []bool{true, true, true, false, false, false}},
		{configs.TLSOptional, []bool{true, false, true, false, true, true}},
		{configs.TLSOn, []bool{true, false, true, false, true, true}},
		{configs.TLSRequired, []bool{false, false, true, false, true, true}},
	} {
		c := nodetest.Config(nodetest.Bucket("bucket-001", s, 5, "app1"))
		c.TLS = configs.TLS{Mode: tc.mode, MinVersion: "1.2", Strict: true, CertFile: certFile, KeyFile: keyFile}
		n := nodetest.Start(t, c)
		for i, w := range ways {
			options := []string{"encrypt", w.encrypt}
			if w.trusts {
				options = append(options, "certificate", certFile, "hostnameincertificate", "localhost")
			}
			err := n.Open(t, "app1", options...).PingContext(t.Context())
			if (err == nil) != tc.served[i] {
				t.Errorf("tls.mode %s, encrypt=%s, trusted %v: %v", tc.mode, w.encrypt, w.trusts, err)
			}
		}
	}
}

// After a reload, clients of both encryption modes get the renewed certificate. A certificate that
// fails to load changes nothing.
func TestReloadShowsTheNewCertificate(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	c.TLS.Mode, c.TLS.Strict = configs.TLSOn, true
	c.TLS.CertFile, c.TLS.KeyFile = nodetest.CertificateFiles(t)
	n := nodetest.Start(t, c)
	n.Next = c
	newCert, newKey := nodetest.CertificateFiles(t)
	shown := func(cert string) {
		t.Helper()
		for _, encrypt := range []string{"true", "strict"} {
			if err := n.Open(t, "app1", "encrypt", encrypt, "certificate", cert, "hostnameincertificate", "localhost").PingContext(t.Context()); err != nil {
				t.Errorf("encrypt=%s: %v", encrypt, err)
			}
		}
	}
	install := func(from, to string) {
		t.Helper()
		b, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(to, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	old := t.TempDir() + "/old.pem"
	install(c.TLS.CertFile, old)
	shown(old)
	install(newCert, c.TLS.CertFile)
	if err := n.Reload(); err == nil || !strings.Contains(err.Error(), "private key does not match") {
		t.Errorf("a certificate without its key: %v", err)
	}
	shown(old)
	install(newKey, c.TLS.KeyFile)
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	shown(newCert)
}
