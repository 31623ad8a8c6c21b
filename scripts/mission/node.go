package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

const (
	adminToken      = "mission-admin-token-for-loopback-nodes"
	nodeStopTimeout = 30 * time.Second
	// releaseTimeout is how long heldConnections waits for server connections to be released. It
	// allows for the connection that the node uses to read definitions with the bucket's login.
	releaseTimeout = 15 * time.Second
)

// node is a process of the binary under test.
type node struct {
	*rig.Launcher
	process *rig.Process // nil until the node is ready
}

func nodeName(i int) string { return fmt.Sprint("node-", i+1) }

// addNode configures a node with mostly default settings.
func (f *fleet) addNode(o options, l layout, redisAddress string, serverPort int) error {
	n, err := f.ports.Launcher(o.sluice, f.dir, nodeName(len(f.nodes)))
	if err != nil {
		return err
	}
	n.Settings["limits.state_dir"] = f.dir
	switch {
	case l.guide:
		n.Settings.Add(f.shipped)
	case l.serverTLS:
		n.Settings.Add(rig.Settings{"proxy.pooling": "transaction", "backend_tls.mode": "required"})
	default:
		n.Settings.Add(rig.Settings{"proxy.pooling": "transaction", "backend_tls.mode": "off"})
	}
	if l.console {
		n.Settings["admin.token"] = adminToken
	}
	if l.databases > 0 {
		n.Settings["pool.share_databases"] = true
	}
	if redisAddress != "" {
		first := n
		if len(f.nodes) > 0 {
			first = f.nodes[0].Launcher
		}
		n.JoinFleet(redisAddress, first)
	}
	if witnesses := []string{nodeName(0), nodeName(1), nodeName(2)}; l.guide && l.nodes >= len(witnesses) {
		n.Settings["limits.witnesses"] = witnesses
	} else {
		delete(n.Settings, "limits.witnesses") // the shipped file names three
	}
	if l.inspect {
		n.Settings["pool.inspect_transactions"] = true
	}
	if o.trust {
		n.Settings["pool.procedures"] = "trust"
	}
	var routes []rig.Settings
	for i := range max(l.buckets, 1) {
		bucket := rig.Settings{"id": bucketName(i), "host": "127.0.0.1", "port": serverPort, "max_connections": o.connections}
		if l.executeOnly || l.bucketLogin {
			bucket.Add(rig.Settings{"username": catalogUser, "password": password})
		}
		if f.standby != nil {
			bucket["failover_hosts"] = []string{f.standby.Addr().String()}
		}
		n.Buckets, routes = append(n.Buckets, bucket), append(routes, rig.Settings{"user": bucketName(i), "bucket": bucketName(i)})
	}
	if l.buckets > 1 {
		n.Settings["routes"] = routes
	}
	n.Flags = strings.Fields(o.nodeFlags)
	f.nodes = append(f.nodes, &node{Launcher: n})
	return nil
}

func (n *node) launch(ctx context.Context) (err error) {
	n.process, err = n.Launch(ctx)
	return err
}

func (n *node) stop() error {
	if n.process == nil {
		return nil
	}
	return n.process.End(syscall.SIGTERM, nodeStopTimeout)
}

// kill ends all processes of the node at once.
func (n *node) kill() error {
	if n.process == nil {
		return nil
	}
	return n.process.KillFamily()
}

// heldDespitePause pauses the node, and returns how many server connections clients cannot give up.
// Without the pause, a transaction that has only read may keep a connection that nobody needs.
func (n *node) heldDespitePause(ctx context.Context) (int, error) {
	pauseErr := rig.Console(ctx, n.Addr(n.Ports.Health), adminToken, "PAUSE")
	held, err := n.heldConnections(ctx)
	if held > 0 { // PAUSE has timed out for that reason
		return held, err
	}
	return 0, errors.Join(pauseErr, err)
}

// heldConnections returns how many server connections clients still hold after
// the node has had some time to release them.
func (n *node) heldConnections(ctx context.Context) (held int, err error) {
	rig.Eventually(ctx, releaseTimeout, func() bool {
		var page []byte
		var h rig.Health
		if page, err = n.Get(ctx, n.Ports.Health, "/health"); err == nil {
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
