package rig

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"sluice.internal/sluice.git/sandbox"
)

// firstReleaseExamples starts the current version with the first release's example files, and connects to
// each bucket. Only addresses and secrets are replaced.
func firstReleaseExamples(t *testing.T, p programs) {
	files, err := filepath.Glob(filepath.Join(p.source, "docker/*/proxy.yaml"))
	if err != nil || len(files) < 2 {
		t.Fatalf("found %v, %v", files, err)
	}
	for _, file := range append(files, filepath.Join(p.source, "configs/proxy.yaml")) {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { startsWith(t, p.current, filepath.Dir(file)) })
	}
}

func startsWith(t *testing.T, program, folder string) {
	text, err := os.ReadFile(filepath.Join(folder, "buckets.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Buckets []struct{ ID, Database string }
	}
	if err := yaml.Unmarshal(text, &file); err != nil || len(file.Buckets) == 0 {
		t.Fatalf("%d buckets, %v", len(file.Buckets), err)
	}
	o := sandbox.Options{Logins: map[string]sandbox.Login{User: {Password: Password}}}
	for _, b := range file.Buckets {
		o.Databases = append(o.Databases, b.Database)
	}
	server, err := sandbox.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	host, port, _ := strings.Cut(server.Addr().String(), ":")

	c := newTestFleet(t, program, 1, nil)
	n := c.Nodes[0]
	redis := ""
	if text, err := os.ReadFile(filepath.Join(folder, "proxy.yaml")); err != nil {
		t.Fatal(err)
	} else if bytes.Contains(text, []byte("\n  addr")) { // the example configures a fleet
		redis = c.Redis.Address()
	}
	argv := []string{"env"}
	for _, b := range file.Buckets {
		name := "SLUICE_BUCKETS_" + strings.ToUpper(strings.ReplaceAll(b.ID, "-", "_"))
		argv = append(argv, name+"_HOST="+host, name+"_PORT="+port, name+"_USERNAME="+User, name+"_PASSWORD="+Password)
	}
	argv = append(argv, "SLUICE_GOSSIP_SECRET_KEY="+gossipKey,
		program, "serve", "--config", filepath.Join(folder, "proxy.yaml"), "--buckets", filepath.Join(folder, "buckets.yaml"),
		"--proxy.instance_id=node-1", "--proxy.listen_addr=127.0.0.1", "--proxy.admin_addr=127.0.0.1",
		fmt.Sprint("--proxy.listen_port=", n.Ports.TDS), fmt.Sprint("--proxy.health_check_port=", n.Ports.Health), fmt.Sprint("--proxy.metrics_port=", n.Ports.Metrics),
		"--gossip.bind_addr=127.0.0.1", "--gossip.join=", fmt.Sprint("--gossip.bind_port=", n.Ports.Gossip), fmt.Sprint("--gossip.peer_port=", n.Ports.Peer),
		"--redis.addr="+redis, "--redis.addrs=", "--redis.master_name=",
		"--limits.bootstrap=true", "--limits.state_dir="+t.TempDir(),
		"--backend_tls.mode=required") // the server's certificate is self-signed
	process, err := StartProcess(n.Name, filepath.Join(t.TempDir(), "log"), argv)
	if err != nil {
		t.Fatal(err)
	}
	awaitCondition(t, "the node is ready", 30*time.Second, func(ctx context.Context) bool { return c.Probe.Ready(ctx, n) })
	for _, b := range file.Buckets {
		if err := open(t, n, b.Database).PingContext(t.Context()); err != nil {
			t.Errorf("%s: %v", b.ID, err)
		}
	}
	if err := process.End(syscall.SIGTERM, 30*time.Second); err != nil || process.err != nil {
		t.Errorf("its end: %v, %v", err, process.err)
	}
	if log, err := os.ReadFile(process.log); err != nil || t.Failed() || bytes.Contains(log, []byte("ERROR")) {
		t.Errorf("%v; it said:\n%s", err, log)
	}
}
