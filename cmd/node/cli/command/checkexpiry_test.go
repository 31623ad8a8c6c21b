package command

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/testcert"
)

// The certificate has only a common name, like the one in Microsoft's guide for Linux.
func TestAServersCertificateIsReportedBeforeItExpires(t *testing.T) {
	t.Parallel()
	for days, warns := range map[int]bool{2: true, 30: false} {
		cert, err := testcert.Sign(x509.Certificate{Subject: pkix.Name{CommonName: "sql1"}, NotAfter: time.Now().AddDate(0, 0, days)}, tls.Certificate{})
		if err != nil {
			t.Fatal(err)
		}
		server := nodetest.Server(t, sandbox.Options{Certificate: &cert})
		o := operator{t, t.TempDir()}
		o.write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Leaf.Raw})))
		settings := configs.BackendTLS{Mode: configs.BackendTLSVerifyFull, CAFile: filepath.Join(o.dir, "ca.pem"), ServerName: "sql1"}
		o.write("buckets.yaml", fmt.Sprintf(`
proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, health_check_port: 0}
buckets: [{id: b1, host: 127.0.0.1, port: %d, max_connections: 2, backend_tls: {mode: %s, ca_file: '%s', server_name: sql1}}]
`, server.Addr().(*net.TCPAddr).Port, settings.Mode, settings.CAFile))
		const warning = `bucket b1: the certificate "sql1" in the server's chain expires at`
		if out, exit := o.try("check", "--connect"); exit != 0 || strings.Contains(out, warning) != warns {
			t.Errorf("%d days before the expiry, check prints:\n%s", days, out)
		}

		b := nodetest.Bucket("b1", server, 2, "app1")
		b.BackendTLS = &settings
		n := nodetest.Start(t, nodetest.Config(b))
		nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
		problems := n.Status().Symptoms().Problems
		if slices.ContainsFunc(problems, func(p status.Problem) bool { return strings.HasPrefix(p.Text, warning) }) != warns {
			t.Errorf("%d days before the expiry, the problems are %v", days, problems)
		}
		if at, _ := n.Metric(t, "proxy_tls_certificate_expiry_timestamp_seconds"); int64(at) != cert.Leaf.NotAfter.Unix() {
			t.Errorf("the metric is %f, want %d", at, cert.Leaf.NotAfter.Unix())
		}
	}
}

func TestVerifyAdvisesTheKeysOfItsConnectionString(t *testing.T) {
	t.Parallel()
	_, port, _ := certifiedServer(t, sandbox.Options{})
	connection := fmt.Sprintf("Server=127.0.0.1,%d;Encrypt=true;User Id=sa;Password=%s", port, nodetest.Password)
	out := operator{t, t.TempDir()}.expect(1, []string{"verify", connection}, "Certificate in the connection string", "TrustServerCertificate=true")
	if strings.Contains(out, "backend_tls.ca_file") {
		t.Errorf("verify advises a key that it does not read:\n%s", out)
	}
}
