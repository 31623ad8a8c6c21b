package backend

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds/testcert"
)

func issue(t *testing.T, name string, by tls.Certificate, form x509.Certificate) tls.Certificate {
	t.Helper()
	form.Subject = pkix.Name{CommonName: name}
	if form.IsCA {
		form.BasicConstraintsValid, form.KeyUsage = true, x509.KeyUsageCertSign
	}
	c, err := testcert.Sign(form, by)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestValidationNamesTheRealCause(t *testing.T) {
	t.Parallel()
	type form = x509.Certificate
	var none tls.Certificate
	yesterday, tomorrow := time.Now().AddDate(0, 0, -1), time.Now().AddDate(0, 0, 1)
	root, stranger := issue(t, "root", none, form{IsCA: true}), issue(t, "stranger", none, form{IsCA: true})
	expired := issue(t, "old root", none, form{IsCA: true, NotAfter: yesterday})
	limited := issue(t, "limited root", none, form{IsCA: true, PermittedDNSDomains: []string{"example.test"}})
	roots := testcert.Roots(root)
	roots.AddCert(expired.Leaf)
	roots.AddCert(limited.Leaf)
	noCA := issue(t, "server", none, form{BasicConstraintsValid: true})
	roots.AddCert(noCA.Leaf)
	sha1 := issue(t, "sql1", root, form{})
	sha1.Leaf.SignatureAlgorithm = x509.ECDSAWithSHA1 // crypto/x509 rejects the algorithm before it tests the signature

	const caFile, serverName = "backend_tls.ca_file", "backend_tls.server_name"
	for _, tc := range []struct {
		what, host string
		cert       tls.Certificate
		cause      string // "" if the certificate is accepted
		advice     string
	}{
		{"alternative name", "sql1", issue(t, "other", root, form{DNSNames: []string{"x", "sql1"}}), "", ""},
		{"common name", "sql1.example.test", issue(t, "SQL1.example.test", root, form{}), "", ""},
		{"wildcard", "sql1.example.test", issue(t, "*.example.test", root, form{}), "", ""},
		{"address", "192.0.2.1", issue(t, "192.0.2.1", root, form{}), "", ""},
		{"permitted name", "sql1.example.test", issue(t, "sql1.example.test", limited, form{}), "", ""},

		{"excluded name", "sql1.other.test", issue(t, "sql1.other.test", limited, form{}), "not authorized", ""},
		{"common name beside another name", "sql1", issue(t, "sql1", root, form{DNSNames: []string{"sql2"}}), `another name: ["sql2"]`, serverName},
		{"wrong common name", "sql1", issue(t, "sql2", root, form{}), `another name: ["sql2"]`, serverName},
		{"no name", "sql1", issue(t, "", root, form{}), "no host name", ""},
		{"description as name", "sql1", issue(t, "My SQL Server", root, form{}), "no host name", ""},
		{"issuer is no CA", "sql1", issue(t, "sql1", noCA, form{}), "is not a CA", ""},
		{"unknown CA", "sql1", issue(t, "sql1", stranger, form{}), `issuer is "stranger"`, caFile},
		{"both", "sql1", issue(t, "sql2", stranger, form{}), "not trusted", caFile + serverName},
		{"expired", "sql1", issue(t, "sql1", root, form{NotAfter: yesterday}), `"sql1" expired at`, ""},
		{"future", "sql1", issue(t, "sql1", root, form{NotBefore: tomorrow}), "not valid before", ""},
		{"expired CA", "sql1", issue(t, "sql1", expired, form{}), `"old root" expired at`, ""},
		{"for clients", "sql1", issue(t, "sql1", root, form{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}), "key usage", ""},
		{"SHA-1", "sql1", sha1, "with SHA-1", ""},
		{"generated", "sql1", rsaCertificate(t, 1), "SQL Server has generated", ""},
	} {
		_, err := validate([]*x509.Certificate{tc.cert.Leaf}, roots, []string{"", "unrelated", tc.host})
		if err == nil || tc.cause == "" {
			if err != nil || tc.cause != "" {
				t.Errorf("%s: got %v, want %q", tc.what, err, tc.cause)
			}
			continue
		}
		const hint = "where to get the CA"
		text := fmt.Sprint((&Target{CertificateHint: func(string, error) string { return hint }}).explainTLS(tc.host, err))
		for part, want := range map[string]bool{
			tc.cause: true, "the bucket's backend_tls.mode to required": true,
			caFile: strings.Contains(tc.advice, caFile), hint: strings.Contains(tc.advice, caFile), serverName: strings.Contains(tc.advice, serverName),
		} {
			if strings.Contains(text, part) != want {
				t.Errorf("%s: the presence of %q should be %t in: %s", tc.what, part, want, text)
			}
		}
	}
}

func TestExpiryIsThatOfTheLongestLastingChain(t *testing.T) {
	t.Parallel()
	in := func(days int) time.Time { return time.Now().AddDate(0, 0, days) }
	root := issue(t, "root", tls.Certificate{}, x509.Certificate{IsCA: true, NotAfter: in(3)})
	issuer := issue(t, "issuer", root, x509.Certificate{IsCA: true, NotAfter: in(100)})
	presented := []*x509.Certificate{issue(t, "sql1", issuer, x509.Certificate{}).Leaf, issuer.Leaf}
	roots := testcert.Roots(root)
	var seen Expiries
	warning := func() string {
		t.Helper()
		limiting, err := validate(presented, roots, []string{"sql1"})
		if err != nil {
			t.Fatal(err)
		}
		seen.record("sql1:1433", false, limiting)
		return seen.First([]string{"sql2:1433", "sql1:1433"}).Warning(time.Now())
	}
	if got := warning(); !strings.Contains(got, `"root" in the server's chain expires`) || !strings.Contains(got, "ca_file") {
		t.Errorf("with an expiring root: %q", got)
	}
	roots.AddCert(issuer.Leaf)
	if got := warning(); got != "" {
		t.Errorf("with a chain that does not need the root: %q", got)
	}
	seen.record("sql1:1433", false, nil)
	if got := seen.First([]string{"sql1:1433"}); got != (Expiry{}) {
		t.Errorf("after a handshake without validation: %v", got)
	}
}

func TestStrictEncryptionNamesItselfIfTheServerHangsUp(t *testing.T) {
	text := (&Target{Encryption: EncryptStrict}).explainTLS("sql1", io.EOF).Error()
	if !strings.Contains(text, "TDS 8.0") || strings.Contains(text, "allow_sha1") {
		t.Error(text)
	}
}
