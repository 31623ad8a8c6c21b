package command

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/internal/testing/releasetest"
	"sluice.internal/sluice.git/sandbox"
)

// releasedSite is a node of an earlier release, in front of a server that is not on loopback.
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
	cmd := exec.Command(s.binary, append(strings.Fields(flags), "--admin-token=false", "--dir", dir, fmt.Sprintf("Server=%s,%d;Database=app1", remoteHost, s.serverPort))...)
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
		t.Run(r.Version, func(t *testing.T) { upgradeReleasedFiles(t, r) })
	}
}

func upgradeReleasedFiles(t *testing.T, r releasetest.Release) {
	binary, source := r.Build(t)
	const preset = "init --preset desktop --bucket-login sluice --max-connections 5"
	logins := sandbox.Options{Logins: map[string]sandbox.Login{nodetest.User: {Password: nodetest.Password}, "sluice": {Password: bucketPassword}}}
	for _, tc := range []struct{ name, init string }{
		{"configs", ""},
		{"docker/node", ""},
		{"docker/kubernetes", ""},
		{"docker/aws", ""},
		{"init", "init"},
		{"desktop", preset},
		{"fleet", preset + " --fleet f --nodes 127.0.0.1,127.0.0.2,127.0.0.3 --redis 127.0.0.1:6379"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newReleasedSite(t, binary, logins)
			if tc.init != "" {
				s.initFiles(tc.init)
			} else {
				s.copyFiles(filepath.Join(source, tc.name, "proxy.yaml"))
			}
			edit(t, s.config, "redis:", fmt.Sprintf("backend_tls: {mode: verify-full, ca_file: '%s', server_name: localhost}\nredis:", s.caFile))
			s.start()
			s.upgradeAndRollBack(openTransactions(t, s.port, 1)...)
		})
	}
	t.Run("a server is down", func(t *testing.T) {
		s := startTrustingSite(t, binary)
		open := openTransactions(t, s.port, 1)
		write(t, s.buckets, fmt.Appendf([]byte(fileText(t, s.buckets)), "  - {id: down, host: %s, port: %d, max_connections: 5}\n", remoteHost, nodetest.Port(t)))
		s.upgrade()
		finish(t, open...)
		s.stop()
	})
}

// startTrustingSite starts the earlier release with the bucket's exception, and installs the current binary.
func startTrustingSite(t *testing.T, binary string) *releasedSite {
	t.Helper()
	s := newReleasedSite(t, binary, sandbox.Options{})
	s.copyFiles(os.DevNull)
	write(t, s.buckets, []byte(fileText(t, s.buckets)+"    backend_tls: {mode: required}\n"))
	s.start()
	s.installBinary(s.current)
	return s
}
