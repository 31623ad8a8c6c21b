package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// nodeConfig leaves every other setting of the pool at its default.
const nodeConfig = `proxy: {instance_id: %s, listen_addr: 127.0.0.1, listen_port: %d, admin_addr: 127.0.0.1, health_check_port: %d, metrics_port: %d, pooling: transaction}
backend_tls: {mode: "off"}
limits: {state_dir: %q, bootstrap: %t}
buckets:
  - {id: bucket-001, host: 127.0.0.1, port: %d, max_connections: %d%s}
`

const (
	nodeStartWithin = 30 * time.Second
	nodeStopWithin  = 30 * time.Second
	// releaseWithin leaves time for the connection on which the bucket's login reads definitions.
	releaseWithin = 15 * time.Second
)

// node is a running process of the binary under test.
type node struct {
	process *rig.Process
	ports   rig.NodePorts
	network rig.Loopback // reserves the ports
	http    *http.Client
}

// startNode adds a node whose files are in the fleet's directory, and waits until it is ready.
func (f *fleet) startNode(ctx context.Context, o options, l layout, serverPort int) (*node, error) {
	n := &node{network: f.network, http: &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}}
	var err error
	if n.ports, err = n.network.Ports(); err != nil {
		return nil, err
	}
	bucket, name := "", fmt.Sprint("node-", len(f.nodes)+1)
	if l.executeOnly {
		bucket = fmt.Sprintf(", username: %s, password: %s", catalogUser, password)
	}
	if f.standby != nil {
		bucket += fmt.Sprintf(", failover_hosts: [%q]", f.standby.Addr())
	}
	config, bootstrap := filepath.Join(f.dir, name+".yaml"), f.redis != nil && len(f.nodes) == 0
	text := fmt.Sprintf(nodeConfig, name, n.ports.TDS, n.ports.Health, n.ports.Metrics, f.dir, bootstrap, serverPort, o.connections, bucket) + f.membership(n)
	if l.databases > 0 {
		text += "pool: {share_databases: true}\n"
	}
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return nil, err
	}
	argv := append([]string{o.sluice, "serve", "--config", config}, strings.Fields(o.nodeFlags)...)
	if n.process, err = rig.StartProcess(name, filepath.Join(f.dir, name+".log"), argv); err != nil {
		return nil, err
	}
	ready := rig.Eventually(ctx, nodeStartWithin, func() bool { return !n.process.Running() || n.ready(ctx) })
	if !ready || !n.process.Running() {
		return nil, errors.Join(fmt.Errorf("the node did not become ready:\n%s", n.process.Tail()), n.stop())
	}
	return n, nil
}

func (n *node) address(port int) string { return net.JoinHostPort(n.network.Node(1), fmt.Sprint(port)) }

func (n *node) stop() error { return n.process.End(syscall.SIGTERM, nodeStopWithin) }

// get requests a page of the health or metrics port.
func (n *node) get(ctx context.Context, port int, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.address(port)+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, resp.Status)
	}
	return io.ReadAll(resp.Body)
}

func (n *node) ready(ctx context.Context) bool {
	_, err := n.get(ctx, n.ports.Health, "/health/ready")
	return err == nil
}

// heldConnections returns how many server connections clients still hold after
// the node has had some time to release them.
func (n *node) heldConnections(ctx context.Context) (held int, err error) {
	rig.Eventually(ctx, releaseWithin, func() bool {
		var page []byte
		var h rig.Health
		if page, err = n.get(ctx, n.ports.Health, "/health"); err == nil {
			err = json.Unmarshal(page, &h)
		}
		held = 0
		for _, b := range h.Buckets {
			held += b.InUse
		}
		return err == nil && held == 0
	})
	return held, err
}
