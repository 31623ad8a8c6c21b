package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

// Names of the nodes that the command "trips" compares.
const (
	targetSluice   = "sluice"
	targetBaseline = "baseline"
)

// tripsLab is an embedded server and the targets in front of it. Each target has its own link,
// so that a node's background requests count for that node.
type tripsLab struct {
	*lab
	server    *process
	databases []string
	links     []*link // one per target
}

func emptyLab(o options, skipped map[string]string) (*lab, error) {
	dir, err := os.MkdirTemp("", "sluice-bench-")
	return &lab{opts: o, dir: dir, ports: rig.NewPortPicker(), skipped: skipped}, err
}

// newTripsLab starts a lab with a number of databases. If there are several, the nodes share
// their connections across them.
func newTripsLab(ctx context.Context, parent *lab, s tripsSizes, databases int) (*tripsLab, error) {
	l, err := emptyLab(parent.opts, parent.skipped)
	if err != nil {
		return nil, err
	}
	l.ports = parent.ports
	t := &tripsLab{lab: l}
	for i := range databases {
		t.databases = append(t.databases, fmt.Sprint("app", i+1))
	}
	if err := t.startAll(ctx, s); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *tripsLab) close() {
	t.lab.close()
	for _, k := range t.links {
		k.close()
	}
}

func (t *tripsLab) startAll(ctx context.Context, s tripsSizes) error {
	server, err := t.startServer(ctx)
	if err != nil {
		return err
	}
	direct := target{name: targetDirect, login: login{t.opts.user, t.opts.password, t.databases[0]}}
	// Each function adds at most one target, which reaches the server at t.fast.
	for _, add := range []func() error{
		func() error {
			direct.address = t.fast
			t.targets = append(t.targets, direct)
			return nil
		},
		func() error { return t.startHAProxy(ctx, targetHAProxy, "", direct) },
		func() error { return t.startNode(ctx, targetSluice, t.opts.sluice, s.backends, direct) },
		func() error { return t.startNode(ctx, targetBaseline, t.opts.baseline, s.backends, direct) },
	} {
		k, err := startLink(server, s.rtt)
		if err != nil {
			return err
		}
		t.fast, t.slow, t.links = k.address(), k.address(), append(t.links, k)
		if err := add(); err != nil {
			return err
		}
		if len(t.targets) < len(t.links) {
			t.links = t.links[:len(t.targets)]
			k.close()
		}
	}
	return nil
}

// startServer starts the embedded server, creates its tables and returns its address.
func (t *tripsLab) startServer(ctx context.Context) (string, error) {
	ports, err := t.freePorts(1)
	if err != nil {
		return "", err
	}
	address := loopbackAddress(ports[0])
	p, err := t.trackProcess(startWithPipes(ctx, t.dir, "server", t.opts.sluice, "sandbox", "--listen", address, "--encryption", "off",
		"--user", t.opts.user, "--password", t.opts.password, "--databases", strings.Join(t.databases, ",")))
	if err != nil {
		return "", err
	}
	t.server = p
	if _, err := p.readLine("READY"); err != nil {
		return "", err
	}
	for _, database := range t.databases {
		c, err := dial(ctx, address, login{t.opts.user, t.opts.password, database}, false, tds.DefaultPacketSize)
		if err != nil {
			return "", err
		}
		_, err = c.exec(batch(tripsTables(database)))
		c.close()
		if err != nil {
			return "", fmt.Errorf("creating tables in %s: %w", database, err)
		}
	}
	return address, nil
}

// tripsTables creates the tables of a database. Item names contain the database's name, so that a
// client notices a response from the wrong database.
func tripsTables(database string) string {
	rows := make([]string, tripsKeys+4)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d, N'%s-%d', 0)", i+1, database, i+1)
	}
	return `SELECT 1 -- exec expects a result set first
SET XACT_ABORT ON
CREATE TABLE trips_items (id int NOT NULL PRIMARY KEY, name nvarchar(40) NOT NULL, stock int NOT NULL)
CREATE TABLE trips_orders (id int IDENTITY PRIMARY KEY, item int NOT NULL)
INSERT INTO trips_items (id, name, stock) VALUES ` + strings.Join(rows, ", ")
}

// startNode adds a node with default settings in transaction pooling; nothing if path is empty.
func (t *tripsLab) startNode(ctx context.Context, name, path string, backends int, direct target) error {
	if path == "" {
		return nil
	}
	launcher, err := t.launcher(name, path, poolingTransaction)
	if err != nil {
		return err
	}
	if launcher.Settings["tls.mode"] = "off"; len(t.databases) > 1 {
		launcher.Settings["pool.share_databases"] = true
	}
	launcher.Buckets = []rig.Settings{bucket("trips", t.fast, backends, t.databases...)}
	// No test login follows: it would leave a backend in a pool that no driver uses.
	n, err := t.launch(ctx, launcher)
	if err == nil {
		t.targets = append(t.targets, target{name: name, address: n.address, login: direct.login, pid: n.process.PID(), node: n})
	}
	return err
}
