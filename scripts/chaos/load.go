package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// demand is the client load of a run.
type demand struct {
	cluster        *rig.Cluster
	pooling        string
	lingerMax      int           // longest time that a session keeps its connection busy, in ms
	sessionTimeout time.Duration // a client's session timeout
	handles        map[[2]int]*sql.DB
	hotNode        atomic.Int64 // node that all clients use; 0: any
	inUse          [][]atomic.Int64
	clients        *loop.Load

	mu              sync.Mutex
	ok              int
	refused         map[string]int
	failures        []failure
	droppedFailures int // failures dropped beyond maxFailures
	wrong           []failure
	waits           map[int][]wait // by node
}

// wait is how long one client waited for its login.
type wait struct {
	at   time.Time // when the login completed
	took time.Duration
}

// maxFailures limits the stored failures of a run.
const maxFailures = 20000

func newDemand(c *rig.Cluster, pooling string, linger int, timeout time.Duration) (*demand, error) {
	l := &demand{cluster: c, pooling: pooling, lingerMax: linger, sessionTimeout: timeout, handles: map[[2]int]*sql.DB{}, refused: map[string]int{}, waits: map[int][]wait{}}
	for b := range c.Servers {
		l.inUse = append(l.inUse, make([]atomic.Int64, len(c.Nodes)+1))
		for _, n := range c.Nodes {
			if err := l.openHandle(b, n.Index, n.Addr(n.Ports.TDS)); err != nil {
				return nil, errors.Join(err, l.close())
			}
		}
		if c.Balance != nil {
			if err := l.openHandle(b, 0, c.Balance.Addr); err != nil {
				return nil, errors.Join(err, l.close())
			}
		}
	}
	return l, nil
}

// openHandle opens a database handle for a bucket through a node, or through the load balancer (0).
func (l *demand) openHandle(bucket, node int, addr string) error {
	h, err := open(addr, rig.Database(bucket))
	if err == nil {
		l.handles[[2]int{bucket, node}] = h
	}
	return err
}

// close waits for the clients to stop, and closes the database handles. The caller must first
// cancel the context that it passed to start.
func (l *demand) close() error {
	_, err := l.clients.Wait()
	failed := []error{err}
	for _, h := range l.handles {
		failed = append(failed, h.Close())
	}
	return errors.Join(failed...)
}

// start starts count clients per bucket, at most maxClients. They run in the background until ctx
// ends. If home is not nil, client i of each bucket always connects to node home(i).
func (l *demand) start(ctx context.Context, count int, home func(i int) int) {
	count = min(count, maxClients)
	l.clients = loop.Start(ctx, loop.Config{Clients: count * len(l.inUse)}, func(n int, _ time.Time) loop.Client {
		b, i := n/count, n%count
		c := &client{load: l, bucket: b, row: i, rng: rand.New(rand.NewPCG(uint64(b), uint64(i))), values: []int64{0}}
		if home != nil {
			c.home = home(i)
		}
		var think time.Duration
		return loop.Client{
			Wait: func(ctx context.Context) bool { return loop.Sleep(ctx, think) },
			Do:   func(ctx context.Context) error { think = l.runSession(ctx, c); return nil },
		}
	})
}

// runSession runs and records one session of a client, and returns the pause before its next one.
func (l *demand) runSession(ctx context.Context, c *client) time.Duration {
	node := l.chooseNode(c)
	think := time.Duration(c.rng.IntN(40)) * time.Millisecond
	if node < 0 {
		return 2 * rig.ProbeEvery
	}
	// A session that has begun is not cut short by the end of the load.
	began := time.Now()
	waited, err := c.session(context.WithoutCancel(ctx), l.handles[[2]int{c.bucket, node}], node)
	if errors.Is(err, errEarlyDisconnect) {
		err = nil
	}
	if err != nil {
		think += 50 * time.Millisecond
	}
	l.recordSession(node, began, waited, err)
	return think
}

// chooseNode picks the node for a client's next session: 0 is the balancer, -1 means
// that no node accepts clients now.
func (l *demand) chooseNode(c *client) int {
	if l.cluster.Balance != nil && c.home == 0 && l.hotNode.Load() == 0 {
		return 0
	}
	for _, want := range []int{c.home, int(l.hotNode.Load())} {
		if want > 0 && (want == c.home || l.cluster.Probe.IsUp(want)) {
			return want
		}
	}
	var up []int
	for _, n := range l.cluster.Nodes {
		if l.cluster.Probe.IsUp(n.Index) {
			up = append(up, n.Index)
		}
	}
	if len(up) == 0 {
		return -1
	}
	return up[c.rng.IntN(len(up))]
}

// addInUse adjusts the count of connections that clients are using, by bucket and node.
func (l *demand) addInUse(bucket, node, change int) { l.inUse[bucket][node].Add(int64(change)) }

// sample records in s how many connections the clients are using.
func (l *demand) sample(s *Sample) {
	s.ByNode = make([]int, len(l.cluster.Nodes))
	for b := range l.inUse {
		sum := 0
		for node := range l.inUse[b] {
			n := int(l.inUse[b][node].Load())
			sum += n
			if node > 0 {
				s.ByNode[node-1] += n
			}
		}
		s.Held = append(s.Held, sum)
	}
}

// recordSession records the outcome of a session.
func (l *demand) recordSession(node int, began time.Time, waited time.Duration, err error) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if waited > 0 {
		l.waits[node] = append(l.waits[node], wait{now, waited})
	}
	if err == nil {
		l.ok++
		return
	}
	if errors.Is(err, load.ErrWrong) || isOthersTable(err) {
		l.wrong = append(l.wrong, failure{began, now, node, failedUnexplained, err.Error()})
		return
	}
	kind, text := classify(err)
	if kind == failedBusy {
		l.refused[text]++
		return
	}
	if kind == failedUnexplained {
		text = fmt.Sprintf("%v", err)
	}
	if len(l.failures) == maxFailures {
		l.droppedFailures++
		return
	}
	l.failures = append(l.failures, failure{began, now, node, kind, text})
}
