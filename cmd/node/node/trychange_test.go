package node_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/cmd/node/upgrade"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// bundleSite is a node's configuration in files, with one CA bundle for the server of all buckets.
type bundleSite struct {
	t            *testing.T
	server       *sandbox.Server
	dir, trusted string
}

func newBundleSite(t *testing.T) bundleSite {
	caFile, keyFile := nodetest.CertificateFiles(t)
	certificate, err := tls.LoadX509KeyPair(caFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	server := nodetest.Server(t, sandbox.Options{Certificate: &certificate, Encryption: sandbox.EncryptionRequired})
	return bundleSite{t, server, t.TempDir(), caFile}
}

// load replaces the bundle by a copy of caFile, and reads a configuration with more top-level keys.
func (s bundleSite) load(caFile, mode, more string) *configs.Config {
	s.t.Helper()
	authorities, err := os.ReadFile(caFile)
	if err != nil {
		s.t.Fatal(err)
	}
	bundle, file := filepath.Join(s.dir, "bundle.pem"), filepath.Join(s.dir, "buckets.yaml")
	text := fmt.Sprintf(`
proxy: {listen_addr: 127.0.0.1, admin_addr: 127.0.0.1, listen_port: 0, health_check_port: 0, metrics_port: 0, pooling: transaction}
limits: {state_dir: '%s', guard: false}
backend_tls: {ca_file: '%s', mode: '%s', server_name: localhost}
buckets: [{id: b, host: 127.0.0.1, port: %d, max_connections: 1}]
%s`, s.dir, bundle, mode, s.server.Addr().(*net.TCPAddr).Port, more)
	for path, content := range map[string][]byte{bundle: authorities, file: []byte(text)} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	c, err := configs.Load(configs.Sources{Files: []string{file}})
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

func TestReloadRefusesTLSSettingsThatAWorkingServerFails(t *testing.T) {
	t.Parallel()
	site := newBundleSite(t)
	otherCA, _ := nodetest.CertificateFiles(t)
	n := nodetest.Start(t, site.load(site.trusted, "verify-full", ""))
	program := n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true")
	executeAll(t, program, "CREATE TABLE #left (a int)"+nodetest.KeepingPin)
	if text := reloadError(t, n, site.load(otherCA, "verify-full", "")); !strings.HasPrefix(text, "bucket b: the change was not tested") {
		t.Errorf("in a full pool, the reload fails with %q", text)
	}
	executeAll(t, program, "DROP TABLE #left")

	otherHost := site.load(otherCA, "verify-full", "")
	otherHost.Buckets[0].Host = "localhost"
	if text := reloadError(t, n, otherHost); !strings.Contains(text, "works with the running settings") {
		t.Errorf("with another name of the server: %s", text)
	}
	unencrypted := reloadError(t, n, site.load(site.trusted, "off", ""))
	distrusted := reloadError(t, n, site.load(otherCA, "verify-full", ""))
	for _, text := range []string{unencrypted, distrusted} {
		if !strings.HasPrefix(text, "bucket b: the server works with the running settings") {
			t.Fatalf("the reload fails with %q", text)
		}
	}
	renamed := site.load(otherCA, "verify-full", "")
	renamed.Buckets[0].ID, renamed.Buckets[0].FormerID = "c", "b"
	if text := reloadError(t, n, renamed); !strings.HasPrefix(text, "bucket c: the server works") {
		t.Errorf("with a rename, the reload fails with %q", text)
	}
	n.Next = site.load(otherCA, "verify-full", "")
	nodetest.One[int](t, program, "SELECT 1")
	nodetest.One[int](t, n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true", "app name", "new"), "SELECT 1")
	if peak := site.server.Stats().PeakConnections; peak != 1 {
		t.Errorf("the server has had %d connections at once", peak)
	}

	token := regexp.MustCompile(`backend_tls=\w+`)
	if _, err := n.ReloadAndDescribe(0, token.FindString(unencrypted)); err == nil {
		t.Error("the confirmation of other settings was accepted")
	}
	r, err := n.ReloadAndDescribe(0, token.FindString(distrusted))
	if err != nil || !strings.Contains(strings.Join(r.Warnings, "\n"), "cannot be reached") {
		t.Fatalf("the confirmed reload gives %q, %v", r.Warnings, err)
	}
	n.ReloadWith(t, site.load(site.trusted, "off", "")) // the server fails anyway
	n.ReloadWith(t, site.load(site.trusted, "verify-full", ""))
	nodetest.MustClose(t, site.server)
	n.ReloadWith(t, site.load(otherCA, "verify-full", ""))
}

func TestUpgradeRefusesTLSSettingsThatAWorkingServerFails(t *testing.T) {
	t.Parallel()
	site := newBundleSite(t)
	otherCA, _ := nodetest.CertificateFiles(t)
	n := nodetest.Start(t, site.load(site.trusted, "verify-full", ""), func(o *node.Options) {
		o.Next = func(ctx context.Context, n *node.Node, a *upgrade.Attempt) error {
			return a.Prepare(ctx, n.Upgrades.Layout())
		}
	})
	n.Next = site.load(otherCA, "verify-full", "")
	_, err := n.Upgrades.Run(t.Context(), status.UpgradeKeepingClients, 0)
	if text := fmt.Sprint(err); !strings.Contains(text, "--redirect backend_tls=") || !strings.HasSuffix(text, "and then run sluice upgrade") {
		t.Errorf("the upgrade gives %q", text)
	}
}

// The old version may test no TLS settings, so only its /health takes part.
func TestNewVersionRefusesSettingsThatAWorkingServerFails(t *testing.T) {
	t.Parallel()
	otherCA, _ := nodetest.CertificateFiles(t)
	const fails, untested = "bucket b: the server works with the running settings", "bucket b: the change was not tested"
	for name, tc := range map[string]struct {
		ca, mode, oldError, refusal string
		edited, full, down, moved   bool
	}{
		"the right CA":          {edited: true},
		"another CA":            {ca: otherCA, refusal: fails},
		"no encryption":         {mode: "off", edited: true, refusal: fails},
		"it fails already":      {ca: otherCA, oldError: "unknown authority"},
		"it has just gone down": {ca: otherCA, down: true},
		"a new address":         {ca: otherCA, moved: true},
		"full pool, new files":  {full: true, edited: true, refusal: untested},
		"full pool, same files": {full: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			site := newBundleSite(t)
			n := nodetest.Start(t, site.load(cmp.Or(tc.ca, site.trusted), cmp.Or(tc.mode, "verify-full"), ""))
			b := status.BucketHealth{Address: site.server.Addr().String(), Error: tc.oldError}
			switch {
			case tc.full:
				executeAll(t, n.Conn(t, "app1", "encrypt", "true", "TrustServerCertificate", "true"), "CREATE TABLE #left (a int)"+nodetest.KeepingPin)
			case tc.down:
				nodetest.MustClose(t, site.server)
			case tc.moved:
				b.Address = "127.0.0.1:1"
			}
			logins := site.server.Stats().TotalLogins
			err := n.TryWorkingServers(t.Context(), node.OldVersion{Health: status.Health{Buckets: []status.BucketHealth{b}}, Edited: tc.edited})
			if (err == nil) != (tc.refusal == "") || !strings.HasPrefix(fmt.Sprint(err), tc.refusal) {
				t.Errorf("the test gives %v", err)
			}
			if s := site.server.Stats(); s.TotalLogins != logins || s.PeakConnections > 1 {
				t.Errorf("%d more logins, and %d connections at once", s.TotalLogins-logins, s.PeakConnections)
			}
		})
	}
}

func TestReloadRefusesABundleThatTheDirectorysServerFails(t *testing.T) {
	t.Parallel()
	site := newBundleSite(t)
	otherCA, _ := nodetest.CertificateFiles(t)
	// The address 0.0.0.0 leads to this machine, but is validated like another.
	directory := fmt.Sprintf(`directory: {query: "SELECT 'app1' AS name, 'b' AS bucket", connection_string: 'Server=0.0.0.0,%d;User Id=sa;Password=%s;HostNameInCertificate=localhost'}`,
		site.server.Addr().(*net.TCPAddr).Port, nodetest.Password)
	n := nodetest.Start(t, site.load(site.trusted, "required", directory))
	if text := reloadError(t, n, site.load(otherCA, "required", directory)); !strings.HasPrefix(text, "directory: the server works with the running settings") {
		t.Errorf("the reload fails with %q", text)
	}
}

func TestAnotherNameOfAKnownServerIsARedirect(t *testing.T) {
	t.Parallel()
	own, other := nodetest.Server(t, sandbox.Options{}), nodetest.Server(t, sandbox.Options{})
	config := func(host string, s *sandbox.Server) *configs.Config {
		c := nodetest.Config(nodetest.Bucket("b1", s, 1, "app1"), nodetest.Bucket("b2", other, 1, "app2"))
		c.ConfirmRedirects, c.Buckets[0].Host = true, host
		return c
	}
	n := nodetest.Start(t, config("127.0.0.1", own))
	if text := reloadError(t, n, config("localhost", other)); !strings.Contains(text, "of bucket b2") {
		t.Errorf("the reload fails with %q", text)
	}
	n.ReloadWith(t, config("localhost", own))
}
