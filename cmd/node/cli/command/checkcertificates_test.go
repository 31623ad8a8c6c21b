package command

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/tdstest"
)

// remoteHost leads to this machine's loopback ports, but counts as another machine.
const remoteHost = "0.0.0.0"

// certifiedServer starts a server with a certificate for localhost, and returns that certificate's file.
func certifiedServer(t *testing.T, o sandbox.Options) (s *sandbox.Server, port int, caFile string) {
	t.Helper()
	caFile, keyFile := nodetest.CertificateFiles(t)
	certificate, err := tls.LoadX509KeyPair(caFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	o.Certificate = &certificate
	s = nodetest.Server(t, o)
	return s, s.Addr().(*net.TCPAddr).Port, caFile
}

func TestCheckNamesTheLinesForACertificate(t *testing.T) {
	t.Parallel()
	server, port, caFile := certifiedServer(t, sandbox.Options{})
	o := operator{t, t.TempDir()}
	configure := func(keys string) {
		text := "proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, health_check_port: 0}\nbuckets:\n"
		for i := range 5 {
			text += fmt.Sprintf("- {id: b%d, max_connections: 1, username: sa, password: '%s', %s}\n", i, nodetest.Password, keys)
		}
		o.write("buckets.yaml", text)
	}
	remote := fmt.Sprintf("host: %s, port: %d", remoteHost, port)
	check := []string{"check", "--connect"}
	for _, keys := range []string{remote, fmt.Sprintf("host: %s, port: %d, failover_hosts: ['%[1]s:%[3]d']", remoteHost, nodetest.Port(t), port)} {
		configure(keys)
		o.do(1, check, "5 buckets: b0, b1, b2, b3, b4\n", "ca_file: FILE\n", "backend_tls: {mode: required}")
	}
	if logins := server.Stats().TotalLogins; logins > 0 {
		t.Errorf("the server has received %d logins", logins)
	}
	for _, keys := range []string{
		remote + ", backend_tls: {mode: required}",
		remote + ", backend_tls: {server_name: localhost, ca_file: '" + caFile + "'}",
		fmt.Sprint("host: 127.0.0.1, port: ", port),
	} {
		configure(keys)
		o.do(0, check)
	}
}

func TestCertificateStepsNameTheBundleOfRDS(t *testing.T) {
	cert := tdstest.Certificate(t, 0)
	cfg := &tls.Config{RootCAs: x509.NewCertPool()}
	backend.AcceptNames(cfg, "localhost")
	rejected := []error{cfg.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert.Leaf}})}
	for host, want := range map[string]bool{"a.b.eu-west-1.rds.amazonaws.com": true, "sql1": false} {
		if steps := certificateSteps([]configs.EffectiveBucket{{ID: "b", Host: host}}, rejected); strings.Contains(steps, rds.BundleAddress) != want {
			t.Errorf("%s: %s", host, steps)
		}
	}
}

func TestTheDirectoryValidatesItsServer(t *testing.T) {
	t.Parallel()
	_, port, caFile := certifiedServer(t, sandbox.Options{})
	withoutTLS := nodetest.Server(t, sandbox.Options{Encryption: sandbox.EncryptionOff}).Addr().(*net.TCPAddr).Port
	remote, remoteWithoutTLS := fmt.Sprint(remoteHost, ",", port), fmt.Sprint(remoteHost, ",", withoutTLS)
	for _, tc := range []struct{ server, caFile, remedy string }{
		{remote, "", "TrustServerCertificate=true"},
		{remote + ";Encrypt=false", "", "TrustServerCertificate=true"},
		{remote, caFile, "HostNameInCertificate"},
		{remoteWithoutTLS, "", "Encrypt=disable"},

		{remote + ";HostNameInCertificate=localhost", caFile, ""},
		{remote + ";TrustServerCertificate=true", "", ""},
		{remoteWithoutTLS + ";Encrypt=disable", "", ""},
		{fmt.Sprint("127.0.0.1,", port), "", ""},
	} {
		t.Run(tc.server, func(t *testing.T) {
			o := operator{t, t.TempDir()}
			o.write("buckets.yaml", fmt.Sprintf(`
proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, health_check_port: 0}
backend_tls: {ca_file: '%s'}
limits: {state_dir: '%s'}
directory: {query: "SELECT 'app1' AS name, 'b' AS bucket", connection_string: 'Server=%s;User Id=sa;Password=%s'}
buckets: [{id: b, host: 127.0.0.1, port: %d, max_connections: 1}]
`, tc.caFile, o.dir, tc.server, nodetest.Password, port))
			if check := []string{"check", "--connect"}; tc.remedy == "" {
				o.do(0, check)
			} else {
				o.do(1, check, tc.remedy)
			}
		})
	}
}

func TestInitWritesAnExceptionOnlyForTrustServerCertificate(t *testing.T) {
	const server, trust = "Server=sql1;Database=app1", ";TrustServerCertificate=True"
	for _, tc := range []struct {
		strings []string
		want    configs.BackendTLSMode
	}{
		{[]string{server}, configs.BackendTLSVerifyFull},
		{[]string{server + ";Encrypt=False"}, configs.BackendTLSVerifyFull},
		{[]string{server + trust, server + ";Encrypt=True"}, configs.BackendTLSVerifyFull},
		{[]string{server, server + trust}, configs.BackendTLSRequired},
	} {
		o := operator{t, t.TempDir()}
		o.do(0, append([]string{"init"}, tc.strings...))
		if got := o.load("proxy.yaml", "buckets.yaml").EffectiveBuckets()[0].BackendTLS.Mode; got != tc.want {
			t.Errorf("%q gives %s:\n%s", tc.strings, got, fileText(t, filepath.Join(o.dir, "buckets.yaml")))
		}
	}
}
