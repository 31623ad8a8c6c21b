// Package gossiptest is an in-memory network for testing gossip and its users. It
// carries packets and streams between hosts, with loss, delay and one-way or two-way
// partitions. It works inside a testing/synctest bubble, because it makes no system
// calls and blocks only on channels and timers.
package gossiptest

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Network connects simulated hosts, which are identified by IP address.
type Network struct {
	mu       sync.Mutex
	hosts    map[string]*Host
	paths    map[route]*path
	cut      map[route]bool
	isolated map[string]bool
	streams  map[*stream]struct{}
	loss     float64
	delay    time.Duration
	jitter   time.Duration
}

// route is one direction between two hosts. A path holds its current state, which all
// streams on the route share.
type route struct{ from, to string }

type path struct{ cut atomic.Bool }

// New returns a network without loss and without delay.
func New() *Network {
	return &Network{
		hosts:    map[string]*Host{},
		paths:    map[route]*path{},
		cut:      map[route]bool{},
		isolated: map[string]bool{},
		streams:  map[*stream]struct{}{},
	}
}

// Host returns the host with an address, for example 10.0.0.1.
func (n *Network) Host(ip string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.hosts[ip]
	if h == nil {
		h = &Host{net: n, ip: ip, listeners: map[int]*Listener{}, transports: map[int]*Transport{}, nextPort: 30000}
		n.hosts[ip] = h
	}
	return h
}

// SetLoss drops packets with probability p. Streams are not affected.
func (n *Network) SetLoss(p float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = p
}

// SetDelay delays all traffic by delay plus up to jitter. Jitter reorders packets, but
// not the bytes of a stream.
func (n *Network) SetDelay(delay, jitter time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay, n.jitter = delay, jitter
}

// Cut blocks traffic from one host to another. Packets are dropped; stream data waits
// for Heal, as with TCP.
func (n *Network) Cut(from, to string) {
	n.change(func() { n.cut[route{from, to}] = true })
}

// CutBoth cuts both directions.
func (n *Network) CutBoth(a, b string) {
	n.change(func() { n.cut[route{a, b}], n.cut[route{b, a}] = true, true })
}

// Partition cuts every host of one group from every host of another group.
func (n *Network) Partition(groups ...[]string) {
	n.change(func() {
		for i, as := range groups {
			for j, bs := range groups {
				for _, a := range as {
					for _, b := range bs {
						if i != j {
							n.cut[route{a, b}] = true
						}
					}
				}
			}
		}
	})
}

// Heal undoes all cuts, but not Isolate.
func (n *Network) Heal() {
	n.change(func() { clear(n.cut) })
}

// Isolate silently cuts all traffic to and from a host, as after a power loss.
func (n *Network) Isolate(ip string) {
	n.change(func() { n.isolated[ip] = true })
}

// Restore undoes Isolate.
func (n *Network) Restore(ip string) {
	n.change(func() { delete(n.isolated, ip) })
}

func (n *Network) change(f func()) {
	n.mu.Lock()
	f()
	for r, p := range n.paths {
		p.cut.Store(n.isCut(r))
	}
	streams := make([]*stream, 0, len(n.streams))
	for s := range n.streams {
		streams = append(streams, s)
	}
	n.mu.Unlock()
	for _, s := range streams {
		s.wakeUp()
	}
}

func (n *Network) isCut(r route) bool {
	return n.cut[r] || n.isolated[r.from] || n.isolated[r.to]
}

// pathOf returns the state of the route between two hosts. The caller must hold
// the network's lock.
func (n *Network) pathOf(from, to string) *path {
	r := route{from, to}
	p := n.paths[r]
	if p == nil {
		p = &path{}
		p.cut.Store(n.isCut(r))
		n.paths[r] = p
	}
	return p
}

// randomDelay returns a random one-way delay.
func (n *Network) randomDelay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.randomDelayLocked()
}

func (n *Network) randomDelayLocked() time.Duration {
	d := n.delay
	if n.jitter > 0 {
		d += rand.N(n.jitter)
	}
	return d
}

func (n *Network) forget(s *stream) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.streams, s)
}
