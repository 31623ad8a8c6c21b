//go:build linux

package windows

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	user, password, database = "app", "Sluice!123", "app1"

	limit = 4 // max_connections
)

// site is the configuration of one node, and its server.
type site struct {
	*machine
	dir    string // a Windows path
	ports  rig.NodePorts
	server *sandbox.Server
}

// newSite starts the server. It does not create the directory.
func (m *machine) newSite(t *testing.T, dir string) *site {
	return &site{
		machine: m, dir: dir, ports: rig.NodePorts{TDS: m.port(t), Health: m.port(t), Metrics: m.port(t)},
		server: startServer(t, sandbox.Options{Addr: loopback(m.port(t)), Link: &sandbox.Link{}}),
	}
}

// configuredSite returns a site on which sluice init has run.
func (m *machine) configuredSite(t *testing.T, name string) *site {
	s := m.newSite(t, `C:\Sluice Tests\`+name)
	input := `C:\` + name + ".txt"
	check(t, os.WriteFile(s.hostPath(input), []byte(connectionString(s.server)+"\r\n"), 0o600))
	s.sluice(t, "init", "--admin-token", "--dir", s.dir, input)
	s.adapt(t)
	return s
}

func startServer(t *testing.T, o sandbox.Options) *sandbox.Server {
	o.Databases, o.LoginTimeout = []string{database}, hangTimeout
	o.Logins = map[string]sandbox.Login{user: {Password: password}}
	server, err := sandbox.Start(o)
	check(t, err)
	t.Cleanup(func() { check(t, server.Close()) })
	return server
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func connectionString(server *sandbox.Server) string {
	return fmt.Sprintf("Server=127.0.0.1,%d;Database=%s;User Id=%s;Password=%s", server.Addr().(*net.TCPAddr).Port, database, user, password)
}

// adapt edits the files that sluice init wrote: the node listens on loopback, and
// no timeout expires on a slow machine.
func (s *site) adapt(t *testing.T) {
	long := hangTimeout.String()
	s.set(t, rig.Settings{
		"proxy.listen_addr": "127.0.0.1", "proxy.admin_addr": "127.0.0.1",
		"proxy.listen_port": s.ports.TDS, "proxy.health_check_port": s.ports.Health, "proxy.metrics_port": s.ports.Metrics,
		"proxy.pooling": "transaction", "proxy.idle_timeout": "1h", "proxy.health_check_interval": "0s",
		"proxy.login_timeout": long, "proxy.login_wait": long, "proxy.queue_timeout": long,
		"pool.clean_timeout": long, "pool.server_keep_alive": long, "pool.dead_server_timeout": long, "shutdown_timeout": long,
	})
	s.setBucket(t, rig.Settings{"id": "b", "max_connections": limit, "connection_timeout": long})
}

// set changes keys of proxy.yaml.
func (s *site) set(t *testing.T, settings rig.Settings) {
	s.edit(t, "proxy.yaml", func(file map[string]any) {
		for key, value := range settings {
			if group, member, ok := strings.Cut(key, "."); ok {
				file[group].(map[string]any)[member] = value
			} else {
				file[key] = value
			}
		}
	})
}

// setBucket changes keys of the only bucket.
func (s *site) setBucket(t *testing.T, settings rig.Settings) {
	s.edit(t, "buckets.yaml", func(file map[string]any) {
		rig.Settings(file["buckets"].([]any)[0].(map[string]any)).Add(settings)
	})
}

// edit saves the file as Notepad can: with a byte order mark and CRLF.
func (s *site) edit(t *testing.T, name string, change func(file map[string]any)) {
	text, err := os.ReadFile(s.file(name))
	check(t, err)
	var file map[string]any
	check(t, yaml.Unmarshal(text, &file))
	change(file)
	text, err = yaml.Marshal(file)
	check(t, err)
	check(t, os.WriteFile(s.file(name), []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")), 0o600))
}

func (s *site) file(name string) string { return filepath.Join(s.hostPath(s.dir), name) }

// serve runs the node in the foreground until the test ends.
func (s *site) serve(t *testing.T) {
	p, _ := s.start(t, binary, "serve", "--config", s.dir+`\proxy.yaml`, "--buckets", s.dir+`\buckets.yaml`)
	check(t, p.AwaitReady(t.Context(), hangTimeout, s.ready))
}

// admin runs a command that calls the node.
func (s *site) admin(t *testing.T, args ...string) string {
	t.Helper()
	return s.sluice(t, append(args, "--dir", s.dir, "--timeout", hangTimeout.String())...)
}

func (s *site) ready() bool {
	_, ok := get(s.ports.Health, "/health/ready")
	return ok
}

// awaitMetric waits until a metric of the bucket has the wanted value.
func (s *site) awaitMetric(t *testing.T, name string, want int) {
	t.Helper()
	testwait.Within(t, hangTimeout, fmt.Sprint(name, " is ", want), func() bool {
		page, _ := get(s.ports.Metrics, "/metrics")
		got, found := rig.ParseMetrics(page)[name+`{bucket_id="b"}`]
		return found && got == float64(want)
	})
}

func get(port int, path string) (page []byte, ok bool) {
	client := http.Client{Timeout: hangTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := client.Get("http://" + loopback(port) + path)
	if err != nil {
		return nil, false
	}
	defer r.Body.Close()
	page, err = io.ReadAll(r.Body)
	return page, err == nil && r.StatusCode == http.StatusOK
}
