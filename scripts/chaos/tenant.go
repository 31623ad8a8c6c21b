package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	tenantDatabase = "mover"
	// How long PAUSE and RESUME are retried.
	pauseTimeout, resumeTimeout = 3 * time.Second, 20 * time.Second
	writeEvery                  = 25 * time.Millisecond
)

// tenant is a database that moves back and forth between two servers of its own. Both copies stay
// writable, so only the nodes keep writes away from the wrong one.
type tenant struct {
	servers  []*rig.Server
	direct   []*sql.DB
	cluster  *rig.Cluster
	writers  *loop.Load
	viaNodes []*sql.DB

	moving      sync.Mutex // held from a move's PAUSE to its RESUME; guards the fields below
	home        int        // index of the server that currently has the tenant
	rowsAtPause [2]int     // each server's row count at the last PAUSE that moved the tenant away from it
	moves       int
	violations  []string
}

// startTenant starts the servers, and adds them to the fleet's options.
func startTenant(ctx context.Context, o *rig.Options) (*tenant, error) {
	t := &tenant{}
	for range t.rowsAtPause {
		s, err := o.AddHome(tenantDatabase)
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
		t.servers = append(t.servers, s)
		db, err := open(s.Addr().String(), tenantDatabase)
		if err == nil {
			t.direct = append(t.direct, db)
			_, err = db.ExecContext(ctx, "CREATE TABLE orders (n INT)")
		}
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
	}
	return t, nil
}

func (t *tenant) close() (err error) {
	for _, db := range slices.Concat(t.direct, t.viaNodes) {
		err = errors.Join(err, db.Close())
	}
	for _, s := range t.servers {
		err = errors.Join(err, s.Close())
	}
	return err
}

// startWriters inserts rows through every node until ctx ends. Faults make writes fail, which is no violation.
func (t *tenant) startWriters(ctx context.Context, c *rig.Cluster) error {
	t.cluster = c
	for _, n := range t.cluster.Nodes {
		db, err := open(n.Addr(n.Ports.TDS), tenantDatabase)
		if err != nil {
			return err
		}
		db.SetMaxIdleConns(1) // a client that stays connected through freezes and moves
		t.viaNodes = append(t.viaNodes, db)
	}
	t.writers = loop.Start(ctx, loop.Config{Clients: len(t.viaNodes), Think: writeEvery}, func(i int, _ time.Time) loop.Client {
		return loop.Client{Close: func() { _ = t.viaNodes[i].Close() }, Do: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
			defer cancel()
			_, _ = t.viaNodes[i].ExecContext(ctx, "INSERT INTO orders VALUES (1)")
			return nil
		}}
	})
	return nil
}

func (t *tenant) rows(ctx context.Context, server int) (n int) {
	if err := t.direct[server].QueryRowContext(context.WithoutCancel(ctx), "SELECT COUNT(*) FROM orders").Scan(&n); err != nil {
		t.violations = append(t.violations, fmt.Sprintf("%s cannot be read: %v", rig.HomeName(server), err))
	}
	return n
}

// checkNoNewWrites reports writes that a server has accepted since the tenant was paused there.
func (t *tenant) checkNoNewWrites(ctx context.Context, server int, when string) {
	if n := t.rows(ctx, server); n != t.rowsAtPause[server] {
		t.violations = append(t.violations, fmt.Sprintf("%d writes of the tenant reached %s %s", n-t.rowsAtPause[server], rig.HomeName(server), when))
		t.rowsAtPause[server] = n
	}
}

// command runs one of the console commands in texts, which are alternatives. It tries them in order
// on every node that is up, and returns at the first success. It keeps retrying for the given time,
// and then returns the last error.
func (t *tenant) command(ctx context.Context, within time.Duration, texts ...string) (err error) {
	err = errors.New("no node is up")
	for deadline := time.Now().Add(within); time.Now().Before(deadline) && rig.Sleep(ctx, 4*writeEvery); {
		for _, n := range t.cluster.Nodes {
			if t.cluster.Probe.IsUp(n.Index) && slices.ContainsFunc(texts, func(text string) bool { err = n.Console(ctx, text); return err == nil }) {
				return nil
			}
		}
	}
	return err
}

// remap writes the tenant's current bucket into the configuration of each node that is up, and
// reloads that node. Nodes that are down keep their outdated configuration.
func (t *tenant) remap(ctx context.Context) (err error) {
	for _, n := range t.cluster.Nodes {
		if t.cluster.Probe.IsUp(n.Index) {
			err = errors.Join(err, n.MapTenant(t.home))
			_ = n.Console(ctx, "RELOAD") // a node that misses the reload must quarantine the tenant
		}
	}
	return err
}

// move pauses the tenant, and returns a function that completes the move.
func (t *tenant) move(ctx context.Context) (finish func() error, err error) {
	const pause, resume = "PAUSE DATABASE " + tenantDatabase + " 2", "RESUME DATABASE " + tenantDatabase
	t.moving.Lock()
	if err := t.command(ctx, pauseTimeout, pause); err != nil {
		defer t.moving.Unlock()
		_ = t.command(ctx, pauseTimeout, resume) // the pause may be in force; settle tries again
		return nil, err
	}
	from := t.home
	t.checkNoNewWrites(ctx, 1-from, "after it had moved away")
	t.rowsAtPause[from] = t.rows(ctx, from)
	return func() error {
		defer t.moving.Unlock()
		t.home, t.moves = 1-from, t.moves+1
		err := t.remap(ctx)
		t.checkNoNewWrites(ctx, t.home, "during its pause")
		to := resume + " TO " + rig.HomeName(t.home)
		return errors.Join(err, t.command(ctx, resumeTimeout, to, to+" FORCE"))
	}, nil
}

// settle runs the tenant's final checks after the last fault, and adds the findings to res. It
// updates the nodes' mappings and resumes the tenant. New rows must then appear on the tenant's
// current server, and none on the other server.
func (t *tenant) settle(ctx context.Context, res *result) {
	t.moving.Lock()
	defer t.moving.Unlock()
	before := t.rows(ctx, t.home)
	var err error
	if !rig.Eventually(ctx, resumeTimeout, func() bool {
		err = errors.Join(t.remap(ctx), t.command(ctx, pauseTimeout, "RESUME DATABASE "+tenantDatabase))
		return err == nil && t.rows(ctx, t.home) > before
	}) && ctx.Err() == nil {
		res.violate("the tenant is not served on %s after the last fault: %v", rig.HomeName(t.home), err)
	}
	t.checkNoNewWrites(ctx, 1-t.home, "after it had moved away")
	res.violations = append(res.violations, t.violations...)
	res.measures = append(res.measures, fmt.Sprintf("the tenant moved %d times, and wrote %d rows", t.moves, t.rows(ctx, 0)+t.rows(ctx, 1)))
}
