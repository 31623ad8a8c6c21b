package tests

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/configs"
)

// requireProgram returns the path of a program, or skips the test.
func requireProgram(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skipf("%s is not installed", program)
	}
	return path
}

// mustRun runs a command with additional environment variables, and returns its output.
func mustRun(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s %s: %v\n%s", filepath.Base(name), strings.Join(args, " "), err, out)
	}
	return string(out)
}

// stackSecrets returns the values that stack.sh would add to .env.example.
func stackSecrets() map[string]string {
	return map[string]string{
		"MSSQL_SA_PASSWORD": "Of-the-server-1", "APP_PASSWORD": appPassword, "REDIS_PASSWORD": "of-redis", "GRAFANA_PASSWORD": "of-grafana",
		"GOSSIP_SECRET_KEY": "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=", "ADMIN_TOKEN": "the-token-of-the-tests",
	}
}

// A copy of an example must not start with secrets that everyone knows.
func TestExamplesHaveNoSecrets(t *testing.T) {
	for _, file := range []string{".env.example", "kubernetes/secret.env.example"} {
		for name, value := range envExample(t, file) {
			if value != "" {
				t.Errorf("%s has a value for %s", file, name)
			}
		}
	}
}

// environment returns the variables that Compose gives a node.
func environment(t *testing.T, node string) []string {
	t.Helper()
	env := stackSecrets()
	var out []string
	for name, value := range loadCompose(t).Services[node].Environment {
		text, err := expand(value, env)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		out = append(out, name+"="+text)
	}
	return out
}

// Nodes accept the shipped files, with only the expected warnings.
func TestProgramAcceptsNodeConfigs(t *testing.T) {
	kubernetes := []string{"SLUICE_PROXY_INSTANCE_ID=sluice-0", "SLUICE_GOSSIP_ADVERTISE_ADDR=10.0.0.1"}
	for name, value := range envExample(t, "kubernetes/secret.env.example") {
		if value == "" {
			value = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
		}
		kubernetes = append(kubernetes, name+"="+value)
	}
	for _, c := range []struct {
		folder string
		env    []string
	}{
		{"node", environment(t, "node-1")},
		{"kubernetes", kubernetes},
	} {
		out := mustRun(t, append(c.env, "SLUICE_LIMITS_STATE_DIR="+t.TempDir()), sluice(t), "check",
			"--config", filepath.Join(c.folder, "proxy.yaml"), "--buckets", filepath.Join(c.folder, "buckets.yaml"))
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, "warning:") && !strings.Contains(line, "tls.cert_file is not set") {
				t.Errorf("%s: %s", c.folder, line)
			}
		}
	}
}

func TestHAProxyAcceptsItsConfig(t *testing.T) {
	out := mustRun(t, nil, requireProgram(t, "haproxy"), "-c", "-f", "haproxy/haproxy.cfg")
	for line := range strings.Lines(out) {
		// The nodes' names resolve only in the Compose network.
		if strings.Contains(line, "[WARNING]") && !strings.Contains(line, "could not resolve address 'node-") {
			t.Error(line)
		}
	}
}

func TestPrometheusAcceptsItsConfig(t *testing.T) {
	mustRun(t, nil, requireProgram(t, "promtool"), "check", "config", "prometheus/prometheus.yml")
}

// Dashboards query the provisioned data source, or let the user choose one.
func TestGrafana(t *testing.T) {
	var sources struct {
		Datasources []struct{ UID, URL string }
	}
	if err := yaml.Unmarshal(read(t, "grafana/provisioning/datasources/prometheus.yaml"), &sources); err != nil {
		t.Fatal(err)
	}
	if u := sources.Datasources[0].URL; u != "http://prometheus:9090" {
		t.Errorf("Grafana asks %s", u)
	}
	if !slices.Contains(loadCompose(t).Services["grafana"].Volumes, "./grafana/dashboards:/var/lib/grafana/dashboards:ro") ||
		!strings.Contains(string(read(t, "grafana/provisioning/dashboards/sluice.yaml")), "path: /var/lib/grafana/dashboards\n") {
		t.Error("the dashboards are not where Grafana looks for them")
	}
	files, err := filepath.Glob("grafana/dashboards/*.json")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`"datasource":\s*\{[^}]*"uid":\s*"([^"]*)"`)
	for _, f := range files {
		text := read(t, f)
		if !json.Valid(text) {
			t.Errorf("%s is no JSON", f)
		}
		for _, m := range used.FindAllSubmatch(text, -1) {
			if uid := string(m[1]); uid != sources.Datasources[0].UID && !strings.HasPrefix(uid, "$") && !strings.Contains(uid, "rafana") {
				t.Errorf("%s asks the data source %s", f, uid)
			}
		}
	}
}

func TestProgramAsASystemdUnit(t *testing.T) {
	analyze := requireProgram(t, "systemd-analyze")
	program, dir := sluice(t), t.TempDir()
	var files []string
	for _, name := range []string{"sluice.service", "sluice.socket"} {
		for _, m := range regexp.MustCompile(`(?m)^Exec\w+=(\S+)`).FindAllSubmatch(read(t, "systemd/"+name), -1) {
			// A minimal installation may lack other programs: on Debian, even kill is in a separate package.
			if command := string(m[1]); command != "/usr/bin/sluice" && command != "/bin/sh" {
				t.Errorf("%s needs %s, which may not be there", name, command)
			}
		}
		// The binary is not installed, so point the unit at the test's build.
		unit := strings.ReplaceAll(string(read(t, "systemd/"+name)), "/usr/bin/sluice", program)
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(unit), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	if out := mustRun(t, nil, analyze, append([]string{"verify"}, files...)...); strings.TrimSpace(out) != "" {
		t.Errorf("systemd-analyze warns:\n%s", out)
	}
}

// secondsInFile returns the number of seconds that a pattern captures in a file.
func secondsInFile(t *testing.T, file, pattern string) int {
	t.Helper()
	m := regexp.MustCompile(pattern).FindSubmatch(read(t, file))
	if m == nil {
		t.Fatalf("%s has no %s", file, pattern)
	}
	n, err := strconv.Atoi(string(m[1]))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A supervisor gives a node time for all of its shutdown_timeout, and ten
// seconds to close.
func TestTimeToDrain(t *testing.T) {
	const drain, toClose = `(?m)^shutdown_timeout: (\d+)s`, 10
	manifest := "kubernetes/statefulset.yaml"
	for _, c := range []struct {
		who           string
		grace, needed int
	}{
		{"compose.yaml", secondsInFile(t, "compose.yaml", `stop_grace_period: (\d+)s`), secondsInFile(t, "node/proxy.yaml", drain)},
		{"sluice.service", secondsInFile(t, "systemd/sluice.service", `TimeoutStopSec=(\d+)`), secondsInFile(t, "../configs/proxy.yaml", drain)},
		{
			manifest, secondsInFile(t, manifest, `terminationGracePeriodSeconds: (\d+)`),
			secondsInFile(t, "kubernetes/proxy.yaml", drain) + secondsInFile(t, "kubernetes/proxy.yaml", `(?m)^shutdown_delay: (\d+)s`),
		},
	} {
		if c.grace < c.needed+toClose {
			t.Errorf("%s kills a node after %d s, which may need %d", c.who, c.grace, c.needed+toClose)
		}
	}
}

// A node of a new fleet waits two heartbeats for its peers. The ledger then waits until the slots of any earlier
// process have expired, and the servers have dropped that process's connections. Docker allows twice as long.
func TestTimeToBecomeReady(t *testing.T) {
	for _, variable := range environment(t, "node-1") {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	t.Setenv("SLUICE_LIMITS_STATE_DIR", t.TempDir())
	c, err := configs.Load(configs.Sources{Files: []string{"node/proxy.yaml", "node/buckets.yaml"}})
	if err != nil {
		t.Fatal(err)
	}
	needed := 2*c.Redis.HeartbeatInterval + c.Limits.HoldTime + c.Pool.ServerKeepAlive + c.Limits.FailoverLag
	services := loadCompose(t).Services
	for _, node := range c.Limits.Witnesses {
		if allowed := services[node].Healthcheck.StartPeriod; allowed < 2*needed {
			t.Errorf("%s has a start_period of %v, but can need %v to become ready", node, allowed, needed)
		}
	}
}

// docker/stack.sh update replaces the nodes one at a time, and a fleet refuses a node with
// different timings or witnesses. These settings must therefore stay as in the first release.
func TestStackUpdatesANodeAtATime(t *testing.T) {
	text := string(read(t, "node/proxy.yaml"))
	for _, key := range []string{"witnesses: [node-1, node-2, node-3]\n", "hold_time: 15s\n", "loan_time: 5s\n"} {
		if !strings.Contains(text, "  "+key) {
			t.Errorf("docker/node/proxy.yaml has no %q", key)
		}
	}
}
