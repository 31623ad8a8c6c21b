package main

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/sandbox/redisd"
	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// fleet is the nodes of one run.
type fleet struct {
	dir       string
	ports     *rig.PortPicker
	redis     *redisd.Server // nil for a single node, and with realRedis
	realRedis *rig.Redis     // nil unless the layout follows the AWS guide
	standby   *standby       // nil without failover_hosts
	shipped   rig.Settings   // nil unless the layout follows the AWS guide
	nodes     []*node
}

func startFleet(ctx context.Context, o options, l layout, dir string, server *sandbox.Server) (f *fleet, err error) {
	f = &fleet{dir: dir, ports: rig.NewPortPicker()}
	if l.guide {
		if f.shipped, err = loadGuide(dir, server); err != nil {
			return nil, err
		}
	}
	redisAddress, err := f.startRedis(ctx, l)
	if err != nil {
		return nil, errors.Join(err, f.stop())
	}
	if l.failoverHosts {
		if f.standby, err = startStandby(); err != nil {
			return nil, errors.Join(err, f.stop())
		}
	}
	for range min(max(l.nodes, 1), o.connections) {
		if err := f.addNode(o, l, redisAddress, server.Addr().(*net.TCPAddr).Port); err != nil {
			return nil, errors.Join(err, f.stop())
		}
	}
	if err := f.launch(ctx, l); err != nil {
		return nil, errors.Join(err, f.stop())
	}
	return f, nil
}

// startRedis returns the address of the fleet's Redis, or "" for a single node that needs none.
func (f *fleet) startRedis(ctx context.Context, l layout) (address string, err error) {
	switch {
	case l.nodes <= 1 && !l.guide:
		return "", nil
	case l.guide: // slots move often, and the embedded Redis runs scripts far too slowly for that
		port, err := f.ports.Take()
		if err != nil {
			return "", err
		}
		f.realRedis = rig.NewRedis(f.dir, port)
		if l.guide {
			return f.startSecureRedis(ctx)
		}
		return f.realRedis.Address(), f.realRedis.Start(ctx)
	}
	if f.redis, err = redisd.Start("127.0.0.1:0"); err != nil {
		return "", err
	}
	return f.redis.Addr(), nil
}

// interruptRedis stops Redis for d, and then starts it with its data.
func (f *fleet) interruptRedis(ctx context.Context, d time.Duration) error {
	if f.realRedis == nil {
		return errors.New("an outage of Redis needs several nodes")
	}
	if err := errors.Join(f.realRedis.Save(), f.realRedis.Kill()); err != nil {
		return err
	}
	rig.Sleep(ctx, d)
	return f.realRedis.Start(ctx)
}

// launch starts the nodes, and waits until they are ready. The first one creates the ledger.
func (f *fleet) launch(ctx context.Context, l layout) error {
	if err := f.nodes[0].launch(ctx); err != nil {
		return err
	}
	others, atOnce := f.nodes[1:], 1
	if l.guide {
		atOnce = len(f.nodes)
	}
	return errors.Join(loop.Each(ctx, len(others), atOnce, func(i int) error { return others[i].launch(ctx) }), ctx.Err())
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
	stop := (*node).stop
	if f.shipped != nil { // a graceful stop would wait for shutdown_delay
		stop = (*node).kill
	}
	err := loop.All(f.nodes, func(_ int, n *node) error { return stop(n) })
	if f.realRedis != nil {
		err = errors.Join(err, f.realRedis.Kill())
	}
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
