package rig

import (
	"context"
	"database/sql"
	"errors"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// holders are clients that connect to a node repeatedly and keep their connections.
type holders struct {
	mu   sync.Mutex
	have int
	all  sync.WaitGroup
}

func (h *holders) held() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.have
}

// start starts count clients of a node's first bucket, which run until ctx ends.
func (h *holders) start(ctx context.Context, t *testing.T, n *Node, count int) {
	db, err := testdriver.Open("sqlserver://" + User + ":" + Password + "@" + n.Addr(n.Ports.TDS) + "?encrypt=disable&database=" + Database(0))
	if err != nil {
		t.Fatal(err)
	}
	for range count {
		h.all.Go(func() {
			for ctx.Err() == nil {
				c, err := db.Conn(ctx)
				if err != nil {
					Sleep(ctx, 100*time.Millisecond)
					continue
				}
				h.mu.Lock()
				h.have++
				h.mu.Unlock()
				<-ctx.Done()
				_ = c.Close()
			}
		})
	}
	t.Cleanup(func() {
		h.all.Wait()
		if err := db.Close(); err != nil && !errors.Is(err, sql.ErrConnDone) {
			t.Error(err)
		}
	})
}

// pausedMachine freezes a node together with its guard and its clock, as a VM snapshot or a live
// migration does. The server keeps the frozen node's connections for longer than hold_time. The
// fleet must still stay within the limit.
func pausedMachine(t *testing.T, program string) {
	const limit, paused = 12, 12 * time.Second
	c := newTestFleet(t, program, 3, func(o *Options) {
		o.Buckets, o.Witnesses, o.ServerKeepAlive = 1, 3, 3*DefaultServerKeepAlive
	})
	if err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var there, others holders
	there.start(ctx, t, c.Nodes[2], limit/3)
	awaitCondition(t, "clients of the node have connections", 30*time.Second, func(context.Context) bool { return there.held() == limit/3 })
	others.start(ctx, t, c.Nodes[0], limit)
	others.start(ctx, t, c.Nodes[1], limit)
	awaitCondition(t, "the others use all that is left", 30*time.Second, func(context.Context) bool { return others.held() == limit-limit/3 })
	w := NewWitness(c.Servers[0], 0, limit)
	if err := c.Nodes[2].Freeze(); err != nil {
		t.Fatal(err)
	}
	watch := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end) && Sleep(ctx, LookEvery); {
			w.Look()
		}
	}
	watch(paused)
	if err := c.Nodes[2].Continue(); err != nil {
		t.Fatal(err)
	}
	watch(3 * time.Second)
	if w.Meter.Peak > limit {
		t.Errorf("the server had %d connections of %d", w.Meter.Peak, limit)
	}
}
