package client

import (
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/stack"
)

// Parker parks idle clients. It visits only those that were active recently, so a parked client
// costs no CPU time. The zero Parker is stopped.
type Parker struct {
	after   atomic.Int64 // the idle time after which a client is parked; 0 while stopped
	readers stack.Pool   // the goroutines of parked clients serve the next clients that wake

	mu       sync.Mutex
	awake    []*Conn
	visiting []*Conn // used only by Sweep
}

// SetDelay sets the idle time after which a client is parked. 0 stops the Parker.
func (p *Parker) SetDelay(after time.Duration) {
	p.after.Store(int64(after))
	p.readers.Reset(after > 0)
}

// wake starts a task that reads a connection, and adds the connection to those that Sweep visits.
func (p *Parker) wake(c *Conn, read stack.Task) {
	p.Add(c)
	p.readers.Go(read)
}

func (p *Parker) delay() time.Duration { return time.Duration(p.after.Load()) }

// Add makes Sweep visit a connection until it is parked or closed. A stopped Parker ignores it.
func (p *Parker) Add(c *Conn) {
	if p.delay() == 0 {
		return
	}
	c.mu.Lock()
	listed := c.parking.listedInParker
	c.parking.listedInParker = true
	c.mu.Unlock()
	if !listed {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.awake = append(p.awake, c)
	}
}

// Sweep parks the clients that are due, and returns how many it has visited. Only one goroutine calls it.
func (p *Parker) Sweep(now time.Time) (visited int) {
	p.mu.Lock()
	p.awake, p.visiting = p.visiting[:0], p.awake
	p.mu.Unlock()
	again, after := p.visiting[:0], p.delay()
	p.readers.Reset(after > 0) // end the spare goroutines, so that an idle node keeps no stacks
	for _, c := range p.visiting {
		if !c.settle(now, after) {
			c.Park(now, after)
			again = append(again, c)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awake = append(p.awake, again...)
	clear(p.visiting)
	return len(p.visiting)
}
