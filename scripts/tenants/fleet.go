package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// overlayConfig overrides the rig's configuration. It adds the scenario's settings, and
// restores the defaults of the timeouts that the rig shortens.
const overlayConfig = `proxy: {pooling: transaction, idle_timeout: 1m, health_check_interval: 15s}
pool: {share_databases: true, clean_timeout: 5s, server_keep_alive: 40s}
redis: {dial_timeout: 5s, read_timeout: 3s, write_timeout: 3s}
gossip: {preset: lan}
directory: {file: %q}
admin: {users: [{user: %s, password: %s, roles: [admin]}]}
`

const (
	operator      = "operator"
	restartedNode = nodes - 1 // node index, from 0; the console is on node 0
)

// fleet is the nodes, their Redis and their directory file.
type fleet struct {
	*rig.Cluster
	waitTimeout        time.Duration
	overlay, directory string // paths of the additional configuration and of the tenant directory
}

// newFleet starts Redis and writes the configuration. The caller closes the fleet.
func newFleet(ctx context.Context, o options, dir string, servers []rig.Address) (*fleet, error) {
	f := &fleet{waitTimeout: o.waitTimeout, overlay: filepath.Join(dir, "overlay.yaml"), directory: filepath.Join(dir, "tenants.csv")}
	if err := os.WriteFile(f.overlay, fmt.Appendf(nil, overlayConfig, f.directory, operator, rig.Password), 0o600); err != nil {
		return nil, err
	}
	knows, err := rig.AskCapabilities(o.sluice)
	if err != nil {
		return nil, err
	}
	f.Cluster, err = rig.NewCluster(ctx, rig.Options{
		Dir: dir, Sluice: o.sluice, Knows: knows, Network: rig.NewLoopback(), Name: "tenants", LogLevel: "info",
		Nodes: nodes, Witnesses: nodes, External: servers, Limit: o.connections, Persistence: rig.PersistNone,
		Hold: 45 * time.Second, Loan: 10 * time.Second, Heartbeat: 3 * time.Second, QueueTimeout: 30 * time.Second,
	})
	return f, err
}

// start starts the nodes. It does not use Cluster.Start, whose frequent health checks would
// count toward the nodes' CPU time.
func (f *fleet) start(ctx context.Context) error {
	for i, n := range f.Nodes {
		if err := n.Start("--config", f.overlay, fmt.Sprint("--limits.bootstrap=", i == 0)); err != nil {
			return err
		}
		if err := n.Ready(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (f *fleet) restart(ctx context.Context, kill bool) error {
	n, signal := f.Nodes[restartedNode], syscall.SIGTERM
	if kill {
		signal = syscall.SIGKILL
	}
	if err := n.End(signal, false); err != nil {
		return err
	}
	if err := n.Start("--config", f.overlay); err != nil {
		return err
	}
	return n.Ready(ctx)
}

// writeDirectory replaces the tenant directory file. buckets has each tenant's bucket.
func (f *fleet) writeDirectory(buckets []int) error {
	text := []byte("database,bucket\n")
	for tenant, bucket := range buckets {
		text = fmt.Appendf(text, "%s,%s\n", tenantName(tenant), rig.BucketName(bucket))
	}
	if err := os.WriteFile(f.directory+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(f.directory+".new", f.directory)
}

// console runs a command on a node's console, and returns its rows.
func (f *fleet) console(ctx context.Context, node int, command string) (all []map[string]any, err error) {
	n := f.Nodes[node]
	db, err := load.Open(load.Target{Addr: n.Addr(n.Ports.TDS), User: operator, Password: rig.Password, DialTimeout: f.waitTimeout}, "sluice")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, db.Close()); err != nil {
			err = fmt.Errorf("%s: %w", command, err)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, f.waitTimeout)
	defer cancel()
	rows, err := db.QueryContext(ctx, command)
	if err != nil {
		return nil, err
	}
	columns, err := rows.Columns()
	for err == nil && rows.Next() {
		values, row := make([]any, len(columns)), map[string]any{}
		for i := range values {
			values[i] = &values[i]
		}
		err = rows.Scan(values...)
		for i, name := range columns {
			row[name] = values[i]
		}
		all = append(all, row)
	}
	return all, errors.Join(err, rows.Err(), rows.Close())
}

// usage is the resource use that a node's process reports.
type usage struct {
	clients        int
	resident, peak float64 // resident memory in bytes: current and highest
	cpu            float64 // CPU seconds since the process started
	pid            int
}

func (f *fleet) usage(ctx context.Context) (all [nodes]usage, err error) {
	for i, n := range f.Nodes {
		var m rig.Metrics
		if !rig.Eventually(ctx, f.waitTimeout, func() bool { m, err = f.Probe.Metrics(ctx, n); return err == nil || !n.Running() }) || err != nil {
			return all, fmt.Errorf("metrics of %s: %w", n.Name, err)
		}
		all[i] = usage{
			int(m["proxy_clients_connected"]), m["process_resident_memory_bytes"], m["process_resident_memory_peak_bytes"],
			m["process_cpu_seconds_total"], n.Current().PID(),
		}
	}
	return all, nil
}
