package leak

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/tds"
)

// place is a position in the fleet that successive nodes occupy.
type place struct {
	name    string
	node    *nodetest.Node
	leaving atomic.Bool  // the node is about to shut down, so clients connect elsewhere
	nodes   atomic.Int32 // number of nodes started here so far
	addr    atomic.Value // the current node's address, as a string
}

// start starts a node.
func (a *place) start(f *nodetest.Fleet, x *trial) {
	a.node = f.Start(x.config(f, a.name))
	a.addr.Store(a.node.TDS().String())
	a.nodes.Add(1)
}

// connectToNode connects the player to the node at the given index, or to the next node that is not
// shutting down.
func (p *player) connectToNode(to int) error {
	for i := to; ; i++ {
		p.placeIndex = i % len(p.run.places)
		a := p.run.places[p.placeIndex]
		if a.leaving.Load() {
			continue
		}
		p.sides[0].addr, p.nodeGeneration = a.addr.Load().(string), a.nodes.Load()
		if err := p.sides[0].connect(p.login); err == nil || !p.nodeStopping() {
			return err
		}
	}
}

// restartNodes replaces the nodes in turn until the players are done.
func (x *trial) restartNodes(t *testing.T, f *nodetest.Fleet, done <-chan struct{}) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for n := int64(1); ; {
		select {
		case <-done:
			return
		case <-tick.C:
		}
		if x.restartInterval == 0 || x.responsesCompared.Load() < n*x.restartInterval {
			continue
		}
		n++
		a := x.places[int(n)%len(x.places)]
		a.leaving.Store(true)
		a.node.End(func() { a.node.Drain() })
		f.Nodes = slices.DeleteFunc(f.Nodes, func(n *nodetest.Node) bool { return n == a.node })
		f.Join = f.Nodes[0].Fleet().Addr()
		a.start(f, x)
		f.AwaitGrants()
		a.leaving.Store(false)
		x.replaced++
	}
}

// nodeStopping reports whether the player's node is shutting down or has stopped.
func (p *player) nodeStopping() bool {
	a := p.run.places[p.placeIndex]
	return a.leaving.Load() || a.nodes.Load() != p.nodeGeneration
}

// leaveNode moves the player to another node if its own node is shutting down. The player waits for
// its connection to close, and then recovers its session. If a transaction is open, this call only
// drops the state that pins the player.
//
// A player that loses its node in the middle of a step starts over instead, because a driver would
// prepare its statements again.
func (p *player) leaveNode() error {
	if !p.nodeStopping() {
		return nil
	}
	if p.sides[0].client.Transaction != 0 {
		return p.dropPinningState()
	}
	if !p.login.Version.AtLeast(tds.V72) { // TDS 7.1 does not report transactions
		if err := p.dropPinningState(); err != nil {
			return err
		}
	}
	p.note("wait for the end of the node")
	s := &p.sides[0]
	// A drain lets a client with session state continue until the drain's timeout.
	mayHaveState, wait := s.recovery == nil || !s.recovery.Recoverable(), responseTimeout
	if mayHaveState {
		wait = statefulWait
	}
	_ = s.recorded.SetDeadline(time.Now().Add(wait))
	var b [1]byte
	n, err := s.recorded.Conn.Read(b[:])
	if n > 0 || errors.Is(err, os.ErrDeadlineExceeded) && !mayHaveState {
		return fmt.Errorf("a node that ends: %d bytes, %w", n, err)
	}
	return p.recoverSession(p.placeIndex + 1)
}

// statefulWait is how long a player that may have session state idles before it leaves a draining node.
const statefulWait = time.Second
