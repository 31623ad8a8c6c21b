package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"sluice.internal/sluice.git/sandbox/redisd"
	"sluice.internal/sluice.git/scripts/rig"
)

// fleet is the nodes of one run.
type fleet struct {
	dir     string
	network rig.Loopback
	redis   *redisd.Server // nil for a single node
	standby *standby       // nil without failover_hosts
	nodes   []*node
}

func startFleet(ctx context.Context, o options, l layout, dir string, serverPort int) (f *fleet, err error) {
	f = &fleet{dir: dir, network: rig.NewLoopback()}
	if l.nodes > 1 {
		if f.redis, err = redisd.Start("127.0.0.1:0"); err != nil {
			return nil, err
		}
	}
	if l.failoverHosts {
		if f.standby, err = startStandby(); err != nil {
			return nil, errors.Join(err, f.stop())
		}
	}
	for range min(max(l.nodes, 1), o.connections) {
		n, err := f.startNode(ctx, o, l, serverPort)
		if err != nil {
			return nil, errors.Join(err, f.stop())
		}
		f.nodes = append(f.nodes, n)
	}
	return f, nil
}

// membership returns the configuration by which a new node joins the others.
func (f *fleet) membership(n *node) string {
	if f.redis == nil {
		return ""
	}
	seed := n
	if len(f.nodes) > 0 {
		seed = f.nodes[0]
	}
	return fmt.Sprintf("redis: {addr: %q}\ngossip: {bind_addr: 127.0.0.1, advertise_addr: 127.0.0.1, bind_port: %d, peer_port: %d, join: [%q]}\n",
		f.redis.Addr(), n.ports.Gossip, n.ports.Peer, seed.address(seed.ports.Gossip))
}

func (f *fleet) addresses() (all []string) {
	for _, n := range f.nodes {
		all = append(all, n.address(n.ports.TDS))
	}
	return all
}

func (f *fleet) heldConnections(ctx context.Context) (held int, err error) {
	for _, n := range f.nodes {
		here, err := n.heldConnections(ctx)
		if err != nil {
			return 0, err
		}
		held += here
	}
	return held, nil
}

// metrics returns the sum of the nodes' metrics.
func (f *fleet) metrics(ctx context.Context) (rig.Metrics, error) {
	sum := rig.Metrics{}
	for _, n := range f.nodes {
		page, err := n.get(ctx, n.ports.Metrics, "/metrics")
		if err != nil {
			return nil, err
		}
		for name, value := range rig.ParseMetrics(page) {
			sum[name] += value
		}
	}
	return sum, nil
}

func (f *fleet) stop() error {
	errs := make([]error, len(f.nodes))
	var wg sync.WaitGroup
	for i, n := range f.nodes {
		wg.Go(func() { errs[i] = n.stop() })
	}
	if wg.Wait(); f.redis != nil {
		f.redis.Stop(false)
	}
	if f.standby != nil {
		errs = append(errs, f.standby.stop())
	}
	return errors.Join(errs...)
}

// standby is a failover host that never becomes the primary: it closes every connection.
type standby struct {
	net.Listener
	accepting sync.WaitGroup
}

func startStandby() (*standby, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &standby{Listener: l}
	s.accepting.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	})
	return s, nil
}

func (s *standby) stop() error {
	defer s.accepting.Wait()
	return s.Close()
}
