package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/scripts/internal/loop"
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

const operator = "operator"

// fleet is the nodes, their Redis and their directory file.
type fleet struct {
	*rig.Cluster
	waitTimeout        time.Duration
	overlay, directory string // paths of the additional configuration and of the tenant directory
	dir                string
	endedCPU           time.Duration // CPU time of the process that the restart ended
}

// sharedMachine divides the cores among the nodes. With more threads, a node's garbage collector would spin while
// it waits for a thread that the kernel has descheduled.
type sharedMachine struct {
	rig.Loopback
	nodes int
}

func (m sharedMachine) Command(int) []string {
	return []string{"env", fmt.Sprint("GOMAXPROCS=", max(runtime.NumCPU()/m.nodes, 1))}
}

// newFleet starts Redis and writes the configuration. The caller closes the fleet.
func newFleet(ctx context.Context, o options, dir string, servers []rig.Address) (*fleet, error) {
	f := &fleet{dir: dir, waitTimeout: o.waitTimeout, overlay: filepath.Join(dir, "overlay.yaml"), directory: filepath.Join(dir, "tenants.csv")}
	if err := os.WriteFile(f.overlay, fmt.Appendf(nil, overlayConfig, f.directory, operator, rig.Password), 0o600); err != nil {
		return nil, err
	}
	knows, err := rig.AskCapabilities(o.sluice)
	if err != nil {
		return nil, err
	}
	witnesses := 3
	if o.nodes < witnesses {
		witnesses = 1
	}
	f.Cluster, err = rig.NewCluster(ctx, rig.Options{
		Dir: dir, Sluice: o.sluice, Knows: knows, Network: sharedMachine{rig.NewLoopback(), o.nodes}, Name: "tenants", LogLevel: "info",
		Nodes: o.nodes, Witnesses: witnesses, External: servers, Limit: o.connections, Persistence: rig.PersistNone,
		Hold: 45 * time.Second, Loan: 10 * time.Second, Heartbeat: 3 * time.Second, QueueTimeout: o.queueTimeout,
	})
	return f, err
}

// start starts the nodes. It does not use Cluster.Start, whose frequent health checks would
// count toward the nodes' CPU time.
func (f *fleet) start(ctx context.Context) error {
	if err := f.startNode(ctx, f.Nodes[0], "--limits.bootstrap"); err != nil {
		return err
	}
	return loop.All(f.Nodes[1:], func(_ int, n *rig.Node) error { return f.startNode(ctx, n) })
}

// restart restarts or upgrades the last node. The console is on the first.
func (f *fleet) restart(ctx context.Context, o options) error {
	n, signal := f.Nodes[len(f.Nodes)-1], syscall.SIGTERM
	if o.upgrade {
		return n.UpgradeWith(ctx, "--watch", "0") // tenants are paused meanwhile
	}
	if o.kill {
		signal = syscall.SIGKILL
	}
	if err := n.End(signal, false); err != nil {
		return err
	}
	f.endedCPU = n.Current().Usage().CPU
	return f.startNode(ctx, n)
}

// niceness lowers the priority of nodes and clients. One process has all the servers, which would
// otherwise get the CPU time of a single node, and seem to hang when the machine is saturated.
const niceness = 10

// startNode starts a node, and waits until it is ready.
func (f *fleet) startNode(ctx context.Context, n *rig.Node, flags ...string) error {
	if err := n.Start(append(flags, "--config", f.overlay)...); err != nil {
		return err
	}
	if err := n.Current().LowerPriority(niceness); err != nil {
		return err
	}
	return n.Current().AwaitReady(ctx, f.waitTimeout, func() bool { return f.Probe.Ready(ctx, n) })
}

// profileURL returns the address of a node's CPU profile.
func (f *fleet) profileURL(node int) string {
	return "http://" + f.Nodes[node].Addr(f.Nodes[node].Ports.Health) + "/debug/pprof/profile"
}

// close kills the nodes one at a time. Draining all of them at once could take minutes on a small
// machine, and is not what the scenario measures.
func (f *fleet) close() (err error) {
	for _, n := range f.Nodes {
		if n.Running() {
			err = errors.Join(err, n.End(syscall.SIGKILL, true))
		}
	}
	return errors.Join(err, f.Close())
}

// address returns a node's address for clients.
func (f *fleet) address(node int) string { return f.Nodes[node].Addr(f.Nodes[node].Ports.TDS) }

// console runs a command on a node's console, and returns its rows.
func (f *fleet) console(ctx context.Context, node int, command string) (all []map[string]any, err error) {
	db, err := load.Open(load.Target{Addr: f.address(node), User: operator, Password: rig.Password, DialTimeout: f.waitTimeout}, "sluice")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, db.Close()); err != nil {
			err = fmt.Errorf("%.60s: %w", command, err)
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

// logCounts are the numbers of the nodes' log messages about lost slots.
type logCounts struct{ expiredLoans, fences int }

func (f *fleet) countLogs() (c logCounts, err error) {
	for _, n := range f.Nodes {
		text, err := os.ReadFile(filepath.Join(f.dir, n.Name+".log"))
		if err != nil {
			return c, err
		}
		count := func(kind limits.NoteKind) int {
			return bytes.Count(text, fmt.Appendf(nil, "msg=%q ", kind)) + bytes.Count(text, fmt.Appendf(nil, "msg=%s ", kind))
		}
		c.expiredLoans, c.fences = c.expiredLoans+count(limits.NoteLoanLost), c.fences+count(limits.NoteFence)
	}
	return c, nil
}
