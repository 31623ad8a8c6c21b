package node_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// reloadTLSProcedure adds the settings of a section of docs/security.md to the file proxy, and reloads the node with
// the file's TLS settings. paths lists pairs of a path in the manual and its replacement. The test fails if the
// section does not end in a reload, or if a reload cannot apply its settings.
func reloadTLSProcedure(t *testing.T, n *nodetest.Node, proxy *os.File, heading string, paths ...string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n### "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	if !strings.Contains(section, "Run `sluice reload`") || strings.Contains(section, "sluice upgrade") {
		t.Fatalf("the section %q must apply its settings with a reload:\n%s", heading, section)
	}
	_, block, _ := strings.Cut(section, "```yaml")
	block, _, _ = strings.Cut(block, "```")
	if _, err := proxy.WriteString(strings.NewReplacer(append(paths, "\n   ", "\n")...).Replace(block)); err != nil {
		t.Fatal(err)
	}
	loaded, err := configs.Load(configs.Sources{Files: []string{proxy.Name()}})
	if err != nil {
		t.Fatal(err)
	}
	next := *n.Config
	next.TLS = loaded.TLS
	next.BackendTLS = loaded.BackendTLS
	if keys := configs.Compare(n.Config, &next).Restart; len(keys) > 0 {
		t.Fatalf("the section %q sets %v, which a reload does not apply", heading, keys)
	}
	n.ReloadWith(t, &next)
}

// This test follows "Install a certificate" and "Validate the server's certificate" in docs/security.md.
func TestInstallCertificatesWithOldClientsConnected(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, mode configs.PoolingMode) {
		t.Helper()
		s := nodetest.Server(t, sandbox.Options{})
		n := nodetest.Start(t, procedureConfig(s, mode, 20))
		run := func(c *tdstest.Client, text string) {
			t.Helper()
			r, err := c.Query(text)
			if err != nil || r.Err() != nil {
				t.Fatalf("%s: %v, %v", text, err, r.Err())
			}
		}
		// connect returns TDS 7.1 clients without TLS and with an encrypted login. Of each kind, one is idle, one
		// is pinned and one has an open transaction. checks has a request for each that fails if its state is lost.
		connect := func() (clients []*tdstest.Client, checks []string) {
			t.Helper()
			for _, encryption := range []tds.Encryption{tds.EncryptNotSupported, tds.EncryptOff} {
				for _, state := range []struct{ create, check string }{
					{"SET DATEFIRST 3", "IF @@DATEFIRST <> 3 RAISERROR('the setting is lost', 16, 1)"},
					{"CREATE TABLE #t (a int)", "SELECT a FROM #t"},
					{"BEGIN TRAN", "IF @@TRANCOUNT <> 1 RAISERROR('the transaction is lost', 16, 1)"},
				} {
					c := n.Dial(t)
					login := tds.Login7{Version: tds.V71, UserName: nodetest.User, Password: nodetest.Password, Database: "app1"}
					if err := c.Connect(tdstest.ClientConfig{Encryption: encryption, TLS: anyCertificate, Login: login}); err != nil {
						t.Fatal(err)
					}
					if _, encrypted := c.Conn().(*tls.Conn); encrypted || c.Version != tds.V71 {
						t.Fatalf("the client has TDS version %v, and encrypts its requests: %v", c.Version, encrypted)
					}
					run(c, state.create)
					clients = append(clients, c)
					checks = append(checks, state.check)
				}
			}
			return clients, checks
		}
		clients, checks := connect()
		allStayConnected := func() {
			t.Helper()
			for i, c := range clients {
				run(c, checks[i])
			}
		}

		proxy, err := os.Create(filepath.Join(t.TempDir(), "proxy.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		defer nodetest.MustClose(t, proxy)
		if _, err := proxy.WriteString("buckets: [{id: bucket-001, host: sql1, max_connections: 20}]\n"); err != nil {
			t.Fatal(err)
		}
		cert, key := nodetest.CertificateFiles(t)
		validate := func() error {
			return n.Open(t, "app1", "encrypt", "true", "certificate", cert, "hostnameincertificate", "localhost").PingContext(t.Context())
		}
		if validate() == nil {
			t.Fatal("a client has validated the certificate before it was installed")
		}
		reloadTLSProcedure(t, n, proxy, "Install a certificate", "/etc/sluice/tls.crt", cert, "/etc/sluice/tls.key", key)
		if err := validate(); err != nil {
			t.Errorf("a client that validates the certificate: %v", err)
		}
		allStayConnected()

		ca := filepath.Join(t.TempDir(), "sql-ca.pem")
		if err := os.WriteFile(ca, s.CertificatePEM(), 0o600); err != nil {
			t.Fatal(err)
		}
		reloadTLSProcedure(t, n, proxy, "Validate the server's certificate", "/etc/sluice/sql-ca.pem", ca)
		allStayConnected()

		// Clients of both kinds can still log in.
		later, laterChecks := connect()
		clients = slices.Concat(clients, later)
		checks = slices.Concat(checks, laterChecks)
		allStayConnected()
	})
}
