package node

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/internal/platform/sockets"
	"sluice.internal/sluice.git/internal/refusal"
)

// clientPort is the port that clients connect to. It is closed while the node cannot serve, because
// a load balancer that uses TCP checks or least connections would send the node more and more
// clients.
type clientPort struct {
	node         *Node
	listenConfig net.ListenConfig
	grace        time.Duration
	keepOpen     bool // proxy.keep_port_open: send clients an error instead of closing the port

	mu          sync.Mutex
	address     string
	listener    net.Listener // nil while closed
	accepting   bool         // the accept loop has been started for listener
	refusing    bool         // logins are refused: keepOpen is set and the node cannot serve
	stopped     bool
	stop        chan struct{}
	accepts     sync.WaitGroup
	lastArrival atomic.Int64 // arrival of the last client, in Unix nanoseconds
}

const (
	// portGrace is the minimum time that a node keeps its port open while it cannot serve, so that a
	// brief outage does not reject clients that could wait.
	portGrace = 5 * time.Second
	// portCheckInterval is how often the node checks whether it can serve.
	portCheckInterval = 100 * time.Millisecond
)

// portGracePeriod returns how long the client port stays open while the node cannot serve. In a fleet,
// the period must cover joining, which takes until every other node has acknowledged this one in a
// heartbeat. It stays below the drivers' login timeout of 15 s.
func portGracePeriod(cfg *configs.Config) time.Duration {
	if !cfg.Fleet() {
		return portGrace
	}
	return max(portGrace, min(2*cfg.Redis.HeartbeatInterval+2*time.Second, 12*time.Second))
}

func clientKeepAlive(cfg *configs.Config) net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: cfg.Proxy.ClientKeepAlive > 0, Idle: cfg.Proxy.ClientKeepAlive, Interval: time.Second, Count: 10}
}

// openClientPort listens for clients, who wait to be accepted until the node can
// serve them.
func openClientPort(n *Node, cfg *configs.Config) (*clientPort, error) {
	p := &clientPort{
		node: n, grace: portGracePeriod(cfg), keepOpen: cfg.Proxy.KeepPortOpen, stop: make(chan struct{}),
		address: net.JoinHostPort(cfg.Proxy.ListenAddr, strconv.Itoa(cfg.Proxy.ListenPort)),
	}
	if n.sessions.KeepAlive.Enable {
		p.listenConfig.KeepAlive = -1 // each session sets the keep-alive on its own socket
	}
	l, err := n.listen(&p.listenConfig, p.address)
	if err != nil {
		return nil, listenError("clients", "proxy.listen_port", err)
	}
	p.listener = l
	return p, nil
}

func (p *clientPort) serve() { p.accepts.Go(p.watch) }

func (p *clientPort) isOpen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listener != nil && !p.refusing
}

// close closes the port permanently. It may be called twice.
func (p *clientPort) close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	if !p.stopped {
		p.stopped = true
		close(p.stop)
	}
	if p.listener != nil {
		_ = p.listener.Close()
		p.listener = nil
	}
	p.mu.Unlock()
	p.accepts.Wait()
}

// passOnSocket adds the listening socket to those that the next version inherits.
func (p *clientPort) passOnSocket(s *sockets.Sockets) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener == nil {
		return nil
	}
	return s.Leave(p.listener)
}

// watch closes the port when the node has been unable to serve for a while, and
// opens it as soon as it can.
func (p *clientPort) watch() {
	tick := time.NewTicker(portCheckInterval)
	defer tick.Stop()
	able := time.Now()
	for now := able; ; {
		p.node.countFiles() // refresh fileBudget.maxBackends, because the buckets' limits may have changed
		why := p.node.cannotServeReason()
		if why == "" {
			able = now
		}
		if why == "" || now.Sub(able) >= p.grace {
			p.setAvailability(why)
		}
		select {
		case <-p.stop:
			return
		case now = <-tick.C:
		}
	}
}

// setAvailability opens or closes the client port. Its argument is the reason why the node cannot
// serve, or "" to open the port. With proxy.keep_port_open the port stays open, and logins fail with
// that reason instead.
func (p *clientPort) setAvailability(why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keepOpen {
		p.refuseClients(why)
		why = ""
	}
	switch {
	case p.stopped:
	case why != "" && p.listener != nil:
		// Remember the actual address, so that the same port is reopened even if the configured port is 0.
		p.address = p.listener.Addr().String()
		_ = p.listener.Close()
		p.listener, p.accepting = nil, false
		p.node.log.Warn("client port closed until the node is ready", "why", why)
	case why != "" || p.accepting:
	case p.listener == nil:
		l, err := p.node.listen(&p.listenConfig, p.address)
		if err != nil {
			p.node.log.Error("failed to reopen client port", "err", err)
			return
		}
		p.listener = l
		p.node.log.Info("client port reopened")
		fallthrough
	default:
		l := p.listener
		p.accepting = true
		p.accepts.Go(func() { p.accept(l) })
	}
}

// refuseClients makes logins fail with the given reason; "" allows them again. mu must be held.
func (p *clientPort) refuseClients(why string) {
	p.node.sessions.SetUnavailable(why)
	switch was := p.refusing; {
	case why != "" && !was:
		p.node.log.Warn("refusing client logins until the node can serve", "why", why)
	case why == "" && was:
		p.node.log.Info("accepting client logins again")
	}
	p.refusing = why != ""
}

// rejectionLabels has the metric labels for clients that are rejected at a limit.
var rejectionLabels = map[refusal.Cause]string{refusal.TooManyClients: "max_client_connections", refusal.OutOfFiles: "out_of_files"}

func (p *clientPort) accept(l net.Listener) {
	n := p.node
	report := func(err error) { n.log.Error("accept failed", "err", err, "others_before", 0) } // the logger counts the repeats
	for {
		c, ok := accept.Next(context.Background(), l, report)
		if !ok {
			return
		}
		admission := clientAdmission{maxClients: int(n.maxClients.Load()), maxFiles: n.files.limit}
		if why, tell := admission.checkCapacity(n.sessions.Connections(), n.countFiles().reservedForBackends()); why != nil {
			n.metrics.Sessions.Dropped(rejectionLabels[why.Cause]).Inc()
			if tell {
				n.sessions.TurnAway(c, why)
			} else {
				_ = c.Close()
			}
			continue
		}
		n.metrics.Accepted.Inc()
		p.lastArrival.Store(time.Now().UnixNano())
		n.sessions.Accept(c)
	}
}
