package command

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/sandbox"
)

// releasedSite is a node of the last release that trusted any server, in front of a server that is not on loopback.
type releasedSite struct {
	*program
	port             net.Addr
	earlier, current []byte
	proxy, buckets   string // the release's files; program.config replaces their addresses
	serverPort       int
	caFile           string
}

func newReleasedSite(t *testing.T, binary string, o sandbox.Options) *releasedSite {
	t.Helper()
	s := new(releasedSite)
	s.program, s.port = newRestartableProgram(t, false)
	s.server, s.serverPort, s.caFile = certifiedServer(t, o)
	s.earlier, s.current = []byte(fileText(t, binary)), []byte(fileText(t, s.binary))
	s.installBinary(s.earlier)
	dir := t.TempDir()
	s.proxy, s.buckets = filepath.Join(dir, "proxy.yaml"), filepath.Join(dir, "buckets.yaml")
	addresses, _, _ := strings.Cut(fileText(t, s.config), "buckets:")
	write(t, s.config, []byte(addresses))
	edit(t, s.config, "redis: {", `redis: {addrs: [], master_name: "", tls: false, tls_server_name: "", password_file: "", `)
	edit(t, s.config, "gossip: {", `gossip: {join: [], secret_key_file: "", `)
	edit(t, s.config, "limits: {", "limits: {witnesses: [], failover_lag: 0, ")
	edit(t, s.config, "shutdown_timeout:", "recovery: {key_file: ''}\nshutdown_delay: 0\nshutdown_patience: 0\nshutdown_timeout:")
	s.flags = []string{"--config", s.proxy, "--config", s.buckets, "--config", s.config}
	return s
}

// copyFiles uses a proxy.yaml that the release ships.
func (s *releasedSite) copyFiles(proxy string) {
	write(s.t, s.proxy, []byte(fileText(s.t, proxy)))
	write(s.t, s.buckets, fmt.Appendf(nil, "buckets:\n  - id: b\n    host: %s\n    port: %d\n    database: app1\n    max_connections: 5\n", remoteHost, s.serverPort))
}

// initFiles uses the files that the release's init writes.
func (s *releasedSite) initFiles(flags string) {
	dir := filepath.Dir(s.proxy)
	write(s.t, filepath.Join(dir, serverCAFile), []byte(fileText(s.t, s.caFile)))
	write(s.t, filepath.Join(dir, redisPasswordFile), []byte("token"))
	cmd := exec.Command(s.binary, append(strings.Fields(flags), "--dir", dir, fmt.Sprintf("Server=%s,%d;Database=app1", remoteHost, s.serverPort))...)
	cmd.Env = append(os.Environ(), passwordVariable+"="+bucketPassword)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%v\n%s", err, out)
	}
}

// check runs `sluice check --connect` of the installed binary.
func (s *releasedSite) check() string {
	out, err := exec.Command(s.binary, append([]string{"check", "--connect"}, s.flags...)...).CombinedOutput()
	return fmt.Sprint(string(out), "error: ", err)
}

// wantStep checks that an upgrade fails without a change, and that it names the same step as check.
func (s *releasedSite) wantStep(step string) {
	s.t.Helper()
	before := s.status().PID
	wantMatch(s.t, s.check(), regexp.QuoteMeta(step))
	wantMatch(s.t, s.output("upgrade", "--keep-clients=false"), "the running version keeps serving.*"+regexp.QuoteMeta(step))
	if h := s.status(); h.PID != before || h.Upgrading {
		s.t.Errorf("process %d serves instead of %d; upgrading: %v", h.PID, before, h.Upgrading)
	}
}

// upgradeAndRollBack checks that both versions accept the files and new clients, and keep the open transaction.
func (s *releasedSite) upgradeAndRollBack(open ...holder) {
	s.t.Helper()
	for _, binary := range [][]byte{s.current, s.earlier} {
		s.installBinary(binary)
		wantMatch(s.t, s.check(), "configuration is valid.*error: <nil>")
		wantMatch(s.t, s.output("upgrade"), "clients stay connected\nthe new version is ready\nerror: <nil>")
		mustSucceed(s.t, "a new client is served", query(s.t, s.port))
	}
	finish(s.t, open...)
	s.stop()
}

func TestProgramUpgradesTheFilesOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for _, r := range releasetest.All() {
		if r.Version == "0.19.0" {
			t.Run(r.Version, func(t *testing.T) { upgradeReleasedFiles(t, r) })
		}
	}
}

func upgradeReleasedFiles(t *testing.T, r releasetest.Release) {
	binary, source := r.Build(t)
	const preset = "init --preset desktop --bucket-login sluice --max-connections 5"
	logins := sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "sluice": {Password: bucketPassword}}}
	for _, tc := range []struct {
		name, init string
		validates  bool
	}{
		{"configs", "", false},
		{"docker/node", "", false},
		{"docker/kubernetes", "", true},
		{"docker/aws", "", true},
		{"init", "init", false},
		{"desktop", preset, false},
		{"fleet", preset + " --fleet f --nodes 127.0.0.1,127.0.0.2,127.0.0.3 --redis 127.0.0.1:6379", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newReleasedSite(t, binary, logins)
			if tc.init != "" {
				s.initFiles(tc.init)
			} else {
				s.copyFiles(filepath.Join(source, tc.name, "proxy.yaml"))
			}
			if tc.validates {
				edit(t, s.config, "redis:", fmt.Sprintf("backend_tls: {ca_file: '%s', server_name: localhost}\nredis:", s.caFile))
			}
			s.start()
			open := openTransactions(t, s.port, 1)
			s.installBinary(s.current)
			if !tc.validates {
				const exception = "backend_tls: {mode: required}"
				s.wantStep("remove this key to validate")
				edit(t, s.proxy, "  mode: required", "  # mode: required")
				s.wantStep(exception)
				write(t, s.buckets, []byte(fileText(t, s.buckets)+"    "+exception+"\n"))
			}
			s.upgradeAndRollBack(open...)
		})
	}
	t.Run("gossip key", func(t *testing.T) {
		s := startTrustingSite(t, binary, sandbox.Options{})
		open := openTransactions(t, s.port, 1)
		edit(t, s.config, "bind_addr: 127.0.0.1", "bind_addr: 0.0.0.0") // nothing listens there, because the upgrade fails
		s.wantStep("secret_key_file: FILE")
		edit(t, s.config, "bind_addr: 0.0.0.0", "bind_addr: 127.0.0.1")
		write(t, s.config+".key", []byte(newKey()))
		edit(t, s.config, `secret_key_file: ""`, "secret_key_file: "+s.config+".key")
		s.upgradeAndRollBack(open...)
	})
	t.Run("not UTF-8", func(t *testing.T) {
		s := startTrustingSite(t, binary, sandbox.Options{})
		open := openTransactions(t, s.port, 1)
		write(t, s.config+".password", []byte("p\xe4ss"))
		write(t, s.proxy, []byte("admin: {users: [{user: ops, roles: [admin], password_file: "+s.config+".password}]}"))
		s.wantStep("save the file as UTF-8")
		write(t, s.config+".password", []byte("päss"))
		s.upgradeAndRollBack(open...)
	})
	t.Run("forced encryption", func(t *testing.T) {
		s := startTrustingSite(t, binary, sandbox.Options{Encryption: sandbox.EncryptionRequired})
		open := openTransactions(t, s.port, 1)
		s.wantStep(`mode: "on"`)
		write(t, s.proxy, []byte(`tls: {mode: "on"}`))
		s.upgradeAndRollBack(open...)
	})
	t.Run("a server is down", func(t *testing.T) {
		s := startTrustingSite(t, binary, sandbox.Options{})
		open := openTransactions(t, s.port, 1)
		write(t, s.buckets, fmt.Appendf([]byte(fileText(t, s.buckets)), "  - {id: down, host: %s, port: %d, max_connections: 5}\n", remoteHost, nodetest.Port(t)))
		s.upgrade()
		finish(t, open...)
		s.stop()
	})
}

// startTrustingSite starts the earlier release with the bucket's exception, and installs the current binary.
func startTrustingSite(t *testing.T, binary string, o sandbox.Options) *releasedSite {
	t.Helper()
	s := newReleasedSite(t, binary, o)
	s.copyFiles(os.DevNull)
	write(t, s.buckets, []byte(fileText(t, s.buckets)+"    backend_tls: {mode: required}\n"))
	s.start()
	s.installBinary(s.current)
	return s
}
