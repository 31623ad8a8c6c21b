package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	startTimeout = 2 * time.Minute
	// pause is the time between two writes of a busy client.
	pause = 50 * time.Millisecond
	// warmUp is how long busy clients write before the failover.
	warmUp = 2 * time.Second
	// stableWrites is the number of consecutive writes to the new primary after
	// which a client has recovered.
	stableWrites = 20
)

// The write returns the server that ran it, and a session setting.
const (
	write       = "SET NOCOUNT ON; UPDATE counter SET n = n + 1; SELECT CONCAT(@@SERVERNAME, ' ', @@LOCK_TIMEOUT)"
	setting     = "SET LOCK_TIMEOUT 60000; SELECT 1"
	withDefault = " -1"
	withSetting = " 60000"
)

// trial is one failover for one application, with servers of its own.
type trial struct {
	kind        kind
	driver      driver
	command     []string // command line of the driver's program
	sluice      string   // the node's binary; empty: a direct connection
	gap         time.Duration
	mirrorPort  int           // 0: any free port
	idleTimeout time.Duration // how long idle clients wait for their write
	dir         string

	site site
	app  *application
}

// start prepares the trial up to the point where every client has been served.
// The caller calls close even after an error.
func (t *trial) start(ctx context.Context) error {
	t.site = site{dir: t.dir, ports: rig.NewPortPicker()}
	if err := os.MkdirAll(t.dir, 0o700); err != nil {
		return err
	}
	err := t.site.start(ctx, t.kind, t.mirrorPort)
	target := t.site.endpoint
	if err == nil && t.sluice != "" {
		target, err = t.site.startNode(ctx, t.sluice)
	}
	if err != nil {
		return err
	}
	argv := slices.Concat(t.site.dns.Command(), t.command, []string{t.driver.connection(target)})
	if t.app, err = startApplication(t.driver.name, filepath.Join(t.dir, "client.log"), argv); err != nil {
		return err
	}
	t.site.closers = append(t.site.closers, t.app.close)
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for client := range allClients {
		sql := write
		if client >= busyClients {
			sql = setting
		}
		if r, err := t.app.runSQL(ctx, client, sql); err != nil {
			return err
		} else if r.err != "" {
			return fmt.Errorf("before the failover: error %s", r.err)
		}
	}
	return nil
}

func (t *trial) close() error { return t.site.close() }

// run performs the failover while the busy clients write. It waits for those clients to recover,
// for at most t.kind.recoveryTimeout. Each idle client then writes once.
func (t *trial) run(ctx context.Context) (outcome, error) {
	h := history{oldPrimary: t.site.first().Name, newPrimary: t.site.second().Name}
	var recovered atomic.Int32
	busy := loop.Start(ctx, loop.Config{Clients: busyClients, RampUp: pause, Think: pause}, func(i int, _ time.Time) loop.Client {
		return t.busyClient(i, &h, &recovered)
	})
	rig.Sleep(ctx, warmUp)
	err := t.kind.failOver(ctx, &t.site, t.gap)
	h.promoted = time.Now()
	if err == nil {
		rig.Eventually(ctx, t.kind.recoveryTimeout, func() bool { return recovered.Load() == busyClients })
	}
	busy.Stop()
	waiting, cancel := context.WithTimeout(ctx, t.idleTimeout)
	defer cancel()
	idleErr := loop.Each(ctx, idleClients, idleClients, func(i int) error {
		r, err := t.app.runSQL(waiting, busyClients+i, write)
		if errors.Is(err, context.DeadlineExceeded) {
			r, err = reply{err: noResponse}, nil
		}
		h.idle[i] = r
		return err
	})
	_, busyErr := busy.Wait()
	return h.outcome(), errors.Join(err, busyErr, idleErr, ctx.Err())
}

// busyClient returns a client that writes repeatedly and records each result in h. A failed write
// is not retried. The client increments the counter after stableWrites consecutive writes to the
// new primary, and decrements it if that streak breaks.
func (t *trial) busyClient(client int, h *history, recovered *atomic.Int32) loop.Client {
	streak := 0
	return loop.Client{Do: func(ctx context.Context) error {
		sent := time.Now()
		r, err := t.app.runSQL(ctx, client, write)
		if errors.Is(err, context.Canceled) {
			return nil
		} else if err != nil {
			return err
		}
		h.busy[client] = append(h.busy[client], request{sent, r})
		if r.value != h.newPrimary+withDefault {
			if streak >= stableWrites {
				recovered.Add(-1)
			}
			streak = 0
		} else if streak++; streak == stableWrites {
			recovered.Add(1)
		}
		return nil
	}}
}
