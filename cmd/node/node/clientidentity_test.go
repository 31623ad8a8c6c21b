package node_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
	"sluice.internal/sluice.git/tds/testcert"
)

// logIn logs in with a certificate, and returns the numbers of the errors.
func logIn(t *testing.T, n *nodetest.Node, strict bool, user, password string, shown tls.Certificate) ([]int32, error) {
	t.Helper()
	client, err := tdstest.Dial(n.TDS().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	err = client.Connect(tdstest.ClientConfig{
		Encryption: tds.EncryptOn, Strict: strict,
		TLS:   &tls.Config{InsecureSkipVerify: true, ServerName: "localhost", Certificates: []tls.Certificate{shown}},
		Login: tds.Login7{UserName: user, Password: password, Database: "app1"},
	})
	var numbers []int32
	for _, e := range client.Login.Errors() {
		numbers = append(numbers, e.Number)
	}
	return numbers, err
}

// A client can log in only as the user that its certificate names. It needs no password if the
// certificate is sufficient.
func TestCertificatesNameLogins(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{Logins: twoLogins()})
	ours := authority{tdstest.Certificate(t, 0)}
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	c.TLS.Mode, c.TLS.ClientCAFile = configs.TLSRequired, t.TempDir()+"/ca.pem"
	ours.install(t, c.TLS.ClientCAFile)
	c.Users = []configs.UserRule{{User: "*", Certificate: "{user}"}}
	mapped := *c
	mapped.Users, mapped.Auth.Mode = nil, configs.AuthMapped
	mapped.Auth.Users = []configs.User{
		{User: "billing", Certificate: "app", BackendUser: nodetest.User, BackendPassword: nodetest.Password},
		{User: "both", Password: "secret", Certificate: "{user}", BackendUser: nodetest.User, BackendPassword: nodetest.Password},
	}
	app, both := ours.issue(t, "app", 2, time.Hour), ours.issue(t, "Both", 3, time.Hour)
	wrong := []int32{refusal.LoginFailed, int32(refusal.WrongCertificate)}
	rejected := []int32{refusal.LoginFailed, int32(refusal.LoginRejected)}
	for _, mode := range []struct {
		name   string
		config *configs.Config
		tries  []struct {
			user, password string
			shown          tls.Certificate
			want           []int32
		}
	}{
		{"passthrough", c, []struct {
			user, password string
			shown          tls.Certificate
			want           []int32
		}{
			{"app", nodetest.Password, app, nil},
			{"APP", nodetest.Password, both, wrong},
			{nodetest.User, nodetest.Password, app, wrong},
			{"", nodetest.Password, app, wrong},
		}},
		{"mapped", &mapped, []struct {
			user, password string
			shown          tls.Certificate
			want           []int32
		}{
			{"billing", "", app, nil},
			{"billing", "any", both, wrong},
			{"both", "secret", both, nil},
			{"both", "secret", app, wrong},
			{"both", "", both, rejected},
			{"app", "", app, rejected},
		}},
	} {
		t.Run(mode.name, func(t *testing.T) {
			n := nodetest.Start(t, mode.config)
			refused := 0
			for _, try := range mode.tries {
				for _, strict := range []bool{false, true} {
					got, err := logIn(t, n, strict, try.user, try.password, try.shown)
					if !slices.Equal(got, try.want) || (err == nil) != (try.want == nil) {
						t.Errorf("%q, strict %v: %v, %v, want %v", try.user, strict, got, err, try.want)
					}
					if slices.Equal(try.want, wrong) {
						refused++
					}
				}
			}
			if got, _ := n.Metric(t, `proxy_connection_errors_total{bucket_id="bucket-001",error_type="wrong_certificate"}`); int(got) != refused {
				t.Errorf("%v are counted, of %d", got, refused)
			}
		})
	}
}

// revoke writes a revocation list that expires at the given time.
func (a authority) revoke(t *testing.T, file string, till time.Time, serials ...int64) {
	t.Helper()
	der, err := testcert.Revoke(x509.RevocationList{NextUpdate: till}, a.Certificate, serials...)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A revoked certificate is rejected after the next reload. An expired list rejects every client.
func TestRevokedCertificatesAreRefused(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	ours := authority{tdstest.Certificate(t, 0)}
	c := nodetest.Config(nodetest.Bucket("bucket-001", s, 20, "app1"))
	dir := t.TempDir()
	c.TLS.Mode, c.TLS.ClientCAFile, c.TLS.ClientCRLFile = configs.TLSRequired, dir+"/ca.pem", dir+"/crl.pem"
	ours.install(t, c.TLS.ClientCAFile)
	ours.revoke(t, c.TLS.ClientCRLFile, time.Now().Add(48*time.Hour))
	n := nodetest.Start(t, c)
	n.Next = c
	one, two := ours.issue(t, "one", 2, time.Hour), ours.issue(t, "two", 3, time.Hour)
	check := func(when string, first, second bool) {
		t.Helper()
		for _, strict := range []bool{false, true} {
			if _, err := logIn(t, n, strict, nodetest.User, nodetest.Password, one); (err == nil) != first {
				t.Errorf("%s, strict %v: the first: %v", when, strict, err)
			}
			if _, err := logIn(t, n, strict, nodetest.User, nodetest.Password, two); (err == nil) != second {
				t.Errorf("%s, strict %v: the second: %v", when, strict, err)
			}
		}
	}
	if at, _ := n.Metric(t, "proxy_tls_client_crl_expiry_timestamp_seconds"); time.Until(time.Unix(int64(at), 0)).Round(time.Hour) != 48*time.Hour {
		t.Errorf("the list expires at %v by the metric", at)
	}
	check("at first", true, true)
	ours.revoke(t, c.TLS.ClientCRLFile, time.Now().Add(48*time.Hour), 3)
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	check("the second is revoked", true, false)
	ours.revoke(t, c.TLS.ClientCRLFile, time.Now().Add(-time.Second))
	if err := n.Reload(); err != nil {
		t.Fatal(err)
	}
	check("with an old list", false, false)
	for _, why := range []string{"is revoked", "no current revocation list", "has expired; it was valid until"} {
		nodetest.Eventually(t, "the log contains "+why, func() bool { return strings.Contains(n.Log.String(), why) })
	}
	if got := node.CertificateWarnings(c); len(got) != 1 || !strings.Contains(got[0], "has expired") {
		t.Errorf("check says %q", got)
	}
}
