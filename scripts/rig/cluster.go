package rig

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"sluice.internal/sluice.git/scripts/internal/loop"
)

// Cluster is a fleet of nodes with its servers, Redis and load balancer. It owns all processes.
type Cluster struct {
	Servers []*Server // empty if the buckets use external servers
	Pairs   []*Pair   // each of Servers with its replica; none if they have no replicas
	Redis   *Redis    // the first server of Store, which has the ledger at first
	Store   *Store
	Nodes   []*Node // spare nodes come last
	Balance *Balancer
	Probe   *Probe

	opts    Options
	buckets []Address
	dns     *DNS // the nodes' name server; nil: the machine's resolver

	watching    sync.WaitGroup // the probe's goroutines
	stopProbing context.CancelFunc

	mu     sync.Mutex
	deaths []string // unexpected exits of nodes
}

// NewCluster starts the servers and Redis, and prepares the nodes. The caller must close the
// cluster.
func NewCluster(ctx context.Context, o Options) (made *Cluster, err error) {
	c := &Cluster{opts: o, Probe: newProbe(), buckets: o.External}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Close())
		}
	}()
	if len(o.External) == 0 {
		if err := c.startServers(ctx); err != nil {
			return nil, err
		}
	}
	if err := c.startStore(ctx); err != nil {
		return nil, err
	}
	for i := 1; i <= o.Nodes+o.Spare; i++ {
		n := &Node{Index: i, Name: NodeName(i), dir: filepath.Join(o.Dir, NodeName(i)), cluster: c}
		n.clock.path = filepath.Join(o.Dir, n.Name+".clock")
		if n.Ports, err = o.Network.Ports(); err != nil {
			return nil, err
		}
		if err := os.MkdirAll(n.dir, 0o700); err != nil {
			return nil, err
		}
		if o.RelayRedis || o.RedisForm == RedisAddress {
			if n.relay, err = startRelay(o.Network.Relay(), c.Redis.Address()); err != nil {
				return nil, err
			}
		}
		c.Nodes = append(c.Nodes, n)
	}
	for _, n := range c.Nodes {
		if err := c.writeConfig(n); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func (c *Cluster) startServers(ctx context.Context) error {
	if c.opts.ServerForm != "" && c.opts.ServerForm != ServersSingle {
		return c.startPairs(ctx)
	}
	for i := range c.opts.Buckets {
		s, err := startServer(ctx, c.opts, i, net.JoinHostPort(c.opts.Network.Server(), "0"), nil)
		if err != nil {
			return err
		}
		c.Servers = append(c.Servers, s)
		c.buckets = append(c.buckets, Address{s.host, s.port, Database(i)})
	}
	return nil
}

func (c *Cluster) startPairs(ctx context.Context) (err error) {
	o := c.opts
	if o.ServerForm == ServersDNS {
		if c.dns, err = StartDNS(o.DNSHost, o.Dir); err != nil {
			return err
		}
	}
	for i := range o.Buckets {
		// Not an ephemeral port: it must still be free after a crash.
		port, err := o.Network.Port(DefaultPort + i)
		if err != nil {
			return err
		}
		p, err := StartPair(ctx, o, PairOptions{
			Bucket: i, Hosts: [2]string{o.Network.Server(), o.ReplicaHost}, Port: port, Mirrored: o.ServerForm == ServersMirror, DNS: c.dns,
		})
		if err != nil {
			return err
		}
		host := p.Servers[0].host
		if c.dns != nil {
			host = p.HostName
		}
		c.Pairs, c.Servers = append(c.Pairs, p), append(c.Servers, p.Servers[0])
		c.buckets = append(c.buckets, Address{host, port, Database(i)})
	}
	return nil
}

// ServersOf lists every server of a bucket. Buckets are numbered from 0.
func (c *Cluster) ServersOf(bucket int) []*Server {
	if len(c.Pairs) > 0 {
		return c.Pairs[bucket].Servers[:]
	}
	return c.Servers[bucket : bucket+1]
}

// PrimaryOf is the server that a bucket's clients should use now.
func (c *Cluster) PrimaryOf(bucket int) *Server {
	if len(c.Pairs) > 0 {
		return c.Pairs[bucket].Primary()
	}
	return c.Servers[bucket]
}

func (c *Cluster) startStore(ctx context.Context) error {
	s, err := c.newStore()
	if c.Store = s; err != nil {
		return err
	}
	c.Redis = s.servers[0]
	return s.start(ctx, c.opts.Name)
}

// Start runs all nodes except the spare ones, and waits until they serve.
func (c *Cluster) Start(ctx context.Context) error {
	first := c.Nodes[:c.opts.Nodes]
	for i, n := range first {
		var extra []string
		if i == 0 && c.opts.Bootstrap && c.opts.Knows["limits.bootstrap"] {
			extra = append(extra, "--limits.bootstrap=true")
		}
		if err := n.Start(extra...); err != nil {
			return err
		}
	}
	for _, n := range first {
		if err := n.Ready(ctx); err != nil {
			return err
		}
	}
	watched, cancel := context.WithCancel(ctx)
	c.stopProbing = cancel
	for _, n := range c.Nodes {
		c.watching.Go(func() { c.Probe.Watch(watched, n) })
	}
	if !Eventually(ctx, nodeStartTimeout, func() bool { return c.Probe.IsUp(1) }) {
		return errors.New("node-1 does not answer health checks")
	}
	if !c.opts.HAProxy {
		return nil
	}
	b, err := c.startBalancer(ctx)
	c.Balance = b
	return err
}

// recordExit records a node's unexpected exit.
func (c *Cluster) recordExit(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deaths = append(c.deaths, text)
}

// Deaths lists the nodes that exited unexpectedly, with their last output.
func (c *Cluster) Deaths() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deaths
}

// StopNodes ends all nodes at the same time.
func (c *Cluster) StopNodes() error {
	return loop.All(c.Nodes, func(_ int, n *Node) error { return n.Stop() })
}

// Close ends everything, in whatever state it is.
func (c *Cluster) Close() error {
	if c.stopProbing != nil {
		c.stopProbing()
	}
	c.watching.Wait()
	var failed []error
	if c.Balance != nil {
		failed = append(failed, c.Balance.proc.End(syscall.SIGTERM, redisStopTimeout))
	}
	failed = append(failed, c.StopNodes())
	for _, n := range c.Nodes {
		if n.relay != nil {
			failed = append(failed, n.relay.Close())
		}
	}
	if c.Store != nil {
		failed = append(failed, c.Store.kill())
	}
	for i := range c.Servers {
		for _, s := range slices.Backward(c.ServersOf(i)) {
			failed = append(failed, s.Close())
		}
	}
	if c.dns != nil {
		failed = append(failed, c.dns.Close())
	}
	return errors.Join(failed...)
}
