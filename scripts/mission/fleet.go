package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"sluice.internal/sluice.git/sandbox/redisd"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// fleet is the nodes of one run.
type fleet struct {
	dir     string
	ports   *rig.PortPicker
	redis   *redisd.Server // nil for a single node
	standby *standby       // nil without failover_hosts
	nodes   []*node
}

func startFleet(ctx context.Context, o options, l layout, dir string, serverPort int) (f *fleet, err error) {
	f = &fleet{dir: dir, ports: rig.NewPortPicker()}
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
		if err := f.startNode(ctx, o, l, serverPort); err != nil {
			return nil, errors.Join(err, f.stop())
		}
	}
	return f, nil
}

func (f *fleet) addresses() (all []string) {
	for _, n := range f.nodes {
		all = append(all, n.Addr(n.Ports.TDS))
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
		page, err := n.Get(ctx, n.Ports.Metrics, "/metrics")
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
	err := loop.All(f.nodes, func(_ int, n *node) error { return n.process.End(syscall.SIGTERM, nodeStopTimeout) })
	if f.redis != nil {
		f.redis.Stop(false)
	}
	if f.standby != nil {
		err = errors.Join(err, f.standby.stop())
	}
	return err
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
