package nodetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testdriver"
)

// Traffic is a set of clients that repeatedly connect to a node.
type Traffic struct {
	Served, Failed atomic.Int64
	Hot            atomic.Int64 // index of the node used by clients that have no fixed node

	t     *testing.T
	fleet *Fleet
	batch string
	seats sync.Map // for a *Node, the *seats of its last Occupy
}

// Traffic returns clients that each send a batch whenever they have connected.
func (f *Fleet) Traffic(batch string) *Traffic { return &Traffic{t: f.t, fleet: f, batch: batch} }

// Run starts clients, which run until stop is called; stop waits for them to finish. They use
// the node with the given index, or Hot if it is -1.
func (l *Traffic) Run(clients, node int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			for ctx.Err() == nil {
				at := node
				if at < 0 {
					at = int(l.Hot.Load())
				}
				if err := l.connectAndQuery(l.fleet.Nodes[at]); err != nil {
					l.Failed.Add(1)
					l.t.Logf("client of node %d: %v", at+1, err)
				} else {
					l.Served.Add(1)
				}
			}
		})
	}
	end := sync.OnceFunc(func() { cancel(); all.Wait() })
	l.t.Cleanup(end)
	return end
}

func (l *Traffic) connectAndQuery(n *Node) error {
	db, err := testdriver.Open(DSN(n.TDS(), "app1"))
	if err != nil {
		return err
	}
	_, err = db.ExecContext(context.Background(), l.batch)
	if s, ok := l.seats.Load(n); ok && err == nil {
		s.(*seats).take()
	}
	return errors.Join(err, db.Close())
}

// seats makes a number of clients stay connected.
type seats struct {
	free     atomic.Int64
	released chan struct{}
}

// take waits for the release, unless all seats are taken.
func (s *seats) take() {
	if s.free.Add(-1) >= 0 {
		<-s.released
	}
}

// Occupy waits until count clients use server connections of a node at once. They stay connected after
// their batch, until release is called. Otherwise a slow machine would have most of them logging in at
// any moment. The node must use session pooling.
func (l *Traffic) Occupy(n *Node, count int) (release func()) {
	l.t.Helper()
	s := &seats{released: make(chan struct{})}
	s.free.Store(int64(count))
	release = sync.OnceFunc(func() { close(s.released) })
	l.t.Cleanup(release)
	l.seats.Store(n, s)
	what := fmt.Sprintf("%d connections of %s are in use", count, n.Config.Proxy.InstanceID)
	took := Eventually(l.t, what, func() bool { return s.free.Load() <= 0 && n.InUse() >= count })
	l.t.Logf("%s after %v", what, took)
	return release
}
