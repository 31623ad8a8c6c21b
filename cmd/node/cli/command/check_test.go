package command

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/auth/keytabs"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds/testcert"
)

// Like a node, check connects to a server that needs SHA-1 only if that is allowed.
func TestCheckOfAnOldServer(t *testing.T) {
	t.Parallel()
	old, err := testcert.SQLServer(1)
	if err != nil {
		t.Fatal(err)
	}
	old.SupportedSignatureAlgorithms = []tls.SignatureScheme{tls.PKCS1WithSHA1}
	s := nodetest.Server(t, sandbox.Options{Certificate: &old})
	c := nodetest.Config(nodetest.Bucket("b", s, 5, "app1"))
	c.BackendTLS.Mode = configs.BackendTLSRequired
	// False comes first, because allowing SHA-1 is permanent for the process.
	for _, allowed := range []bool{false, true} {
		c.BackendTLS.AllowSHA1 = allowed
		for _, password := range []configs.Secret{"", nodetest.Password} {
			c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, password
			var f findings
			if err := f.checkServers(t.Context(), c, new(keytabs.Set), false); (err == nil) != allowed || strings.Contains(fmt.Sprint(f), "allow_sha1") == allowed {
				t.Errorf("password %q, allow_sha1 %v: %v\n%v", password.Reveal(), allowed, err, f)
			}
		}
	}
}

// Servers that do not respond are tried concurrently, each until its timeout.
func TestCheckOfSilentServers(t *testing.T) {
	t.Parallel()
	c := configs.Defaults()
	silentServer := func(buckets int, timeout time.Duration) net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		for range buckets {
			c.Buckets = append(c.Buckets, configs.Bucket{
				ID: fmt.Sprint(len(c.Buckets)), Host: "127.0.0.1", Port: l.Addr().(*net.TCPAddr).Port, MaxConnections: 1, ConnectionTimeout: &timeout,
			})
		}
		return l
	}
	const concurrent = 30
	silentServer(1, 100*time.Millisecond)
	l := silentServer(concurrent, time.Hour)
	go func() { // closes the connections only when all are open at the same time
		defer l.Close()
		for range concurrent {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
		}
	}()
	var f findings
	var err error
	testwait.Returns(t, "the check", func() { err = f.checkServers(t.Context(), c, new(keytabs.Set), false) })
	if err == nil || len(f.errors) != len(c.Buckets) || len(f.passed) > 0 {
		t.Errorf("%v\n%v", err, f)
	}
}

func TestCheckTriesFailoverHosts(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	b := nodetest.Bucket("b", s, 5)
	b.Port, b.FailoverHosts = nodetest.Port(t), []string{s.Addr().String()}
	var f findings
	if err := f.checkServers(t.Context(), nodetest.Config(b), new(keytabs.Set), false); err != nil {
		t.Error(err, f.errors)
	}
}

func TestCheckReportsAFailedResetCheck(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ resets, enabled, warns bool }{{true, true, false}, {false, true, true}, {false, false, false}} {
		s := nodetest.Server(t, sandbox.Options{})
		if !c.resets {
			s.SetFault(sandbox.Fault{Kind: sandbox.RejectReset})
		}
		b := nodetest.Bucket("b", s, 5)
		b.Username, b.Password = nodetest.User, nodetest.Password
		cfg := nodetest.Config(b)
		cfg.Pool.ResetCheck, cfg.Pool.CleanTimeout, cfg.Buckets[0].ConnectionTimeout = c.enabled, time.Hour, new(time.Hour)
		var f findings
		if err := f.checkServers(t.Context(), cfg, new(keytabs.Set), false); err != nil || strings.Contains(fmt.Sprint(f.warnings), "reset check failed") != c.warns {
			t.Errorf("%+v: %v, %v", c, err, f)
		}
	}
}

func TestCheckFindsOneServerUnderTwoNames(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	for _, user := range []string{"", nodetest.User} {
		byAddress, byName := nodetest.Bucket("a", s, 5), nodetest.Bucket("b", s, 5)
		byName.Host, byName.Username, byName.Password = "localhost", user, nodetest.Password
		cfg := nodetest.Config(byAddress, byName, nodetest.Bucket("c", nodetest.Server(t, sandbox.Options{}), 5))
		cfg.Pool.ResetCheck = false
		var f findings
		err := f.checkServers(t.Context(), cfg, new(keytabs.Set), false)
		if err != nil || len(f.warnings) != 1 || !strings.HasPrefix(f.warnings[0], "buckets a and b are the same server") {
			t.Errorf("user %q: %v, %v", user, err, f)
		}
	}
}

func TestCheckOfManyBucketsIsShort(t *testing.T) {
	t.Parallel()
	s, c := nodetest.Server(t, sandbox.Options{}), nodetest.Config()
	for i := range 120 {
		b := nodetest.Bucket(fmt.Sprint("b", i), s, 5)
		if b.BackendTLS = (&configs.BackendTLS{Mode: configs.BackendTLSOff}); i >= 100 {
			b.Username, b.Password = fmt.Sprint("user", i), "wrong"
		}
		c.Buckets = append(c.Buckets, b)
		c.Warnings = append(c.Warnings, "bucket "+b.ID+": something is unwise")
	}
	c.Warnings = append(c.Warnings, "another warning")
	var short, long strings.Builder
	err := check(t.Context(), c, true, false, &short)
	if text := short.String(); err == nil || !strings.Contains(err.Error(), "20 of 120") || !strings.HasPrefix(text, "error: bucket b100:") ||
		strings.Count(text, "\n") > 15 || !strings.Contains(text, "another warning") || !strings.Contains(text, "connected to 100 of 120") ||
		strings.Contains(text, "is valid") {
		t.Errorf("%v\n%s", err, text)
	}
	if err := check(t.Context(), c, false, true, &long); err != nil || strings.Count(long.String(), "unwise") != 120 || !strings.Contains(long.String(), "id: b119") {
		t.Errorf("with --verbose: %v\n%s", err, long.String())
	}
}

func TestCheckConnects(t *testing.T) {
	t.Parallel()
	r := nodetest.NewFleet(t, 8)
	buckets := filepath.Join(t.TempDir(), "buckets.yaml")
	server, err := sandbox.Start(sandbox.Options{Databases: []string{"app1"}, Logins: map[string]sandbox.Login{"app": {Password: "p;q"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	write := func(more string) {
		t.Helper()
		text := fmt.Sprintf("buckets: [{id: b, host: 127.0.0.1, port: %d, max_connections: 5, connection_timeout: %s%s}]", server.Addr().(*net.TCPAddr).Port, testwait.Timeout, more)
		if err := os.WriteFile(buckets, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(", database: app1, username: app, password: wrong")
	try := func(more ...string) (string, error) {
		var out bytes.Buffer
		args := append([]string{"check", "--connect", "--proxy.health_check_port=0", "--buckets", buckets, "--redis.heartbeat_interval", r.Heartbeat.String(), "--gossip.cluster_name", "test"}, more...)
		err := run(t.Context(), args, &out, io.Discard)
		return out.String(), err
	}
	expect := func(want string, more ...string) {
		t.Helper()
		if out, err := try(more...); err != nil || !strings.Contains(out, want) {
			t.Errorf("%v, not %q in\n%s", err, want, out)
		}
	}
	addr := []string{"--redis.addr", r.Redis.Addr(), "--gossip.bind_addr=127.0.0.1"}
	for _, timeout := range []string{"dial", "read", "write"} { // a stall of the machine must not look like a fault of Redis
		addr = append(addr, "--redis."+timeout+"_timeout", testwait.Timeout.String())
	}
	if out, err := try(); err == nil || !strings.Contains(out, "Login failed") {
		t.Errorf("a wrong password: %v\n%s", err, out)
	}
	write(", database: app2, username: app, password: p;q")
	if out, err := try(); err == nil || !strings.Contains(out, "app2") {
		t.Errorf("a wrong database: %v\n%s", err, out)
	}
	write(", database: app1, username: app, password: p;q")
	expect("logged in as app")
	write("")
	expect("the login was not tested")
	expect("not configured, skipped")
	expect("no ledger exists yet for gossip.cluster_name test", addr...)
	r.Hold = 5 * time.Minute // not the default, and long enough that no stall fences the node
	r.StartAll("node-1")
	same := append(addr, "--limits.hold_time", r.Hold.String(), "--limits.loan_time", r.Loan.String())
	expect("matches this node's configuration", same...)
	if _, err := try(addr...); err == nil || !strings.Contains(err.Error(), "hold=5m0s") || !strings.Contains(err.Error(), "hold=45s") {
		t.Errorf("another slot timeout: %v", err)
	}
	r.Nodes[0].End(r.Nodes[0].Close)
	r.Redis.Close()
	if _, err := try(same...); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("no Redis: %v", err)
	}
}

func TestCheckAsksTheRunningNode(t *testing.T) {
	t.Parallel()
	s := nodetest.Server(t, sandbox.Options{})
	c, changed := nodetest.Config(nodetest.Bucket("b1", s, 2, "app1")), nodetest.Config(nodetest.Bucket("b1", s, 3, "app1"))
	var unreadable atomic.Bool
	n, err := createAndStartNode(c, node.Options{Log: telemetry.NewLogger(io.Discard, c.Log), Read: func() (*configs.Config, error) {
		if unreadable.Load() {
			return nil, os.ErrPermission
		}
		return changed, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	o := operator{t, t.TempDir()}
	o.write("buckets.yaml", fmt.Sprintf("proxy: {health_check_port: %d}\nbuckets: [{id: b1, host: %s, port: %d, max_connections: 2, connection_timeout: 2m}]", n.Addr("health").(*net.TCPAddr).Port, c.Buckets[0].Host, c.Buckets[0].Port))
	if out, exit := o.try("check", "--connect"); exit != 0 || strings.Contains(out, "would fail") || n.Status().Config().Buckets[0].MaxConnections != 2 {
		t.Errorf("a valid change was refused or applied:\n%s", out)
	}
	unreadable.Store(true)
	o.do(0, []string{"check", "--connect"}, "would fail to reload", "permission denied")
}
