//go:build linux

package windows

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
)

// service is a site that runs as a Windows service.
type service struct {
	*site
	name string
}

func (m *machine) installedService(t *testing.T, name string) *service {
	s := &service{m.configuredSite(t, name), name}
	t.Cleanup(func() { logOnFailure(t, s.file("logs/sluice.log")) })
	s.control(t, "install", "--dir", s.dir)
	return s
}

func (s *service) control(t *testing.T, args ...string) {
	t.Helper()
	s.sluice(t, append([]string{"service", "--name", s.name}, args...)...)
}

func (s *site) log(t *testing.T) string {
	text, err := os.ReadFile(s.file("logs/sluice.log"))
	check(t, err)
	return string(text)
}

func testServiceLifecycle(t *testing.T, m *machine) {
	s := m.installedService(t, "Lifecycle")
	s.control(t, "start")
	c := s.connect(t, "shop")
	c.exec(t, "CREATE TABLE orders (n int)")

	s.setBucket(t, rig.Settings{"max_connections": 2 * limit})
	checkContains(t, s.admin(t, "reload"), fmt.Sprintf("max_connections %d -> %d", limit, 2*limit))
	for range 2 * limit {
		s.connect(t, "holder").exec(t, "BEGIN TRANSACTION; SELECT COUNT(*) FROM orders")
	}
	checkContains(t, s.admin(t, "console", "--format", "csv", "--columns", "app", "SHOW CLIENTS"), "shop\n", "holder\n")
	s.admin(t, "console", "KILL WHERE app = 'holder'")

	c.exec(t, "BEGIN TRANSACTION; INSERT orders VALUES (42)")
	stopped := make(chan error, 1)
	go func() {
		out, status, err := s.try(t.Context(), binary, "service", "stop", "--name", s.name)
		if status != 0 || strings.Contains(out, "warning") {
			err = errors.Join(err, fmt.Errorf("service stop: exit status %d\n%s", status, out))
		}
		stopped <- err
	}()
	testwait.Within(t, hangTimeout, "the node drains", func() bool { return len(stopped) > 0 || containsMessage(s.log(t), "draining") })
	if len(stopped) > 0 {
		t.Fatalf("service stop returned during a transaction: %v", <-stopped)
	}
	c.exec(t, "COMMIT")
	check(t, <-stopped)
	for _, message := range []string{"serving", "reloaded", "stopped"} {
		if !containsMessage(s.log(t), message) {
			t.Errorf("the log lacks the message %q", message)
		}
	}
	testwait.Within(t, hangTimeout, "the server has no connections", func() bool { return s.server.Stats().Connections == 0 })

	s.control(t, "start")
	checkContains(t, s.sluice(t, "service", "restart", "--name", s.name), "Draining", "Started")
	if got := s.connect(t, "shop").number(t, "SELECT SUM(n) FROM orders"); got != 42 {
		t.Errorf("the committed sum is %d", got)
	}
	s.control(t, "uninstall")
	if s.ready() {
		t.Error("the node runs after service uninstall")
	}
	checkContains(t, s.sluiceFails(t, "service", "start", "--name", s.name), "not installed")
}

func testServiceStopsAtTheTimeout(t *testing.T, m *machine) {
	s := m.installedService(t, "Impatient")
	s.set(t, rig.Settings{"shutdown_timeout": "1s"})
	s.control(t, "start")
	s.connect(t, "shop").exec(t, "CREATE TABLE orders (n int); BEGIN TRANSACTION; INSERT orders VALUES (42)")
	checkContains(t, s.sluice(t, "service", "uninstall", "--name", s.name), "warning: the service did not stop cleanly", "disconnected 1 client;", "Uninstalled")
	if got := connect(t, dsn(s.server.Addr().String(), nil)).number(t, "SELECT COUNT(*) FROM orders"); got != 0 {
		t.Errorf("%d rows of the open transaction remain", got)
	}
}

func containsMessage(log, message string) bool { return strings.Contains(log, " msg="+message) }

func testServiceWithBadConfiguration(t *testing.T, m *machine) {
	s := m.installedService(t, "Misconfigured")
	s.set(t, rig.Settings{"proxy.pooling": "statement"})
	checkContains(t, s.sluiceFails(t, "service", "start", "--name", s.name), "proxy.pooling")
	checkContains(t, s.log(t), "proxy.pooling")

	s.set(t, rig.Settings{"proxy.pooling": "session"})
	taken, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.ports.TDS))
	check(t, err)
	checkContains(t, s.sluiceFails(t, "service", "start", "--name", s.name), "another program uses the port", "proxy.listen_port")
	check(t, taken.Close())

	s.control(t, "start")
	s.connect(t, "shop").checkServes(t)
	s.control(t, "uninstall")
}
