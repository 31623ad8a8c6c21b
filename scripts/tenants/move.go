package main

import (
	"context"
	"fmt"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// pauseSeconds is how long PAUSE may wait for open transactions.
const pauseSeconds = 60

func (s *scenario) moveAll(ctx context.Context) error {
	for i := range s.moves {
		m := &s.moves[i]
		if err := s.move(ctx, m); err != nil {
			return fmt.Errorf("moving %s: %w", tenantName(m.tenant), err)
		}
		fmt.Fprintf(s.progress, "moved %s in %.1f s\n", tenantName(m.tenant), m.total.Seconds())
	}
	return nil
}

// move follows the procedure of docs/moves.md while the tenant's clients are busy.
func (s *scenario) move(ctx context.Context, m *move) (err error) {
	if err := s.workers.do(ctx, command{Op: opBusy, Tenant: m.tenant}); err != nil {
		return err
	}
	database, began := tenantName(m.tenant), time.Now()
	if m.pause, err = s.timeCommand(ctx, 0, fmt.Sprintf("PAUSE DATABASE %s %d", database, pauseSeconds)); err != nil {
		return err
	}
	m.pausedAt = len(s.servers.journal.snapshot())
	if m.restart {
		if err := s.restartPaused(ctx); err != nil {
			return err
		}
	}
	s.mapping[m.tenant] = m.to
	if err := s.fleet.writeDirectory(s.mapping); err != nil {
		return err
	}
	if m.reload, err = s.timeCommand(ctx, 0, "FLEET RELOAD"); err != nil {
		return err
	}
	m.resumedAt = len(s.servers.journal.snapshot())
	if m.resume, err = s.timeCommand(ctx, 0, "RESUME DATABASE "+database); err != nil {
		return err
	}
	m.total = time.Since(began)
	return s.workers.do(ctx, command{Op: opEndBusy, Tenant: m.tenant})
}

// restartPaused restarts a node in the middle of a move, and waits until a client of the paused
// tenant is waiting on that node. The tenant directory still names the old bucket at this point. If
// the restarted node missed the pause, it would send the tenant's writes to the old server.
func (s *scenario) restartPaused(ctx context.Context) error {
	began := time.Now()
	if err := s.fleet.restart(ctx, s.o.kill); err != nil {
		return err
	}
	s.restart = time.Since(began)
	var rows []map[string]any
	var err error
	if !rig.Eventually(ctx, s.o.waitTimeout, func() bool {
		rows, err = s.fleet.console(ctx, restartedNode, "SHOW PAUSES")
		return err == nil && len(rows) == 1 && fmt.Sprint(rows[0]["waiting"]) != "0"
	}) {
		return fmt.Errorf("the restarted node holds no client of the paused tenant: %s", fmt.Sprint(rows, err))
	}
	return nil
}
