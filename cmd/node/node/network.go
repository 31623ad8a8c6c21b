package node

import (
	"context"
	"net"

	"sluice.internal/sluice.git/auth/kerberos"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/netio/idle"
	"sluice.internal/sluice.git/internal/platform/rds"
)

// Network replaces the sockets of a node's ports, and of its connections to servers and KDCs, for tests in
// virtual time. It does not cover Redis, other nodes or a directory in a database.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	kerberos.Network
}

// lookupFunc is net.Resolver's LookupHost.
type lookupFunc = func(ctx context.Context, host string) ([]string, error)

// resolver returns the function that looks up the names of servers.
func (n *Node) resolver() lookupFunc {
	if n.lookupHost != nil {
		return n.lookupHost
	}
	return net.DefaultResolver.LookupHost
}

// newPoller returns nil if the node has no sockets to watch.
func newPoller(o Options) (*idle.Poller, error) {
	if o.Network != nil {
		return nil, nil
	}
	return idle.NewPoller()
}

// listen opens one of the node's ports.
func (n *Node) listen(lc *net.ListenConfig, address string) (net.Listener, error) {
	if n.network != nil {
		return n.network.Listen(n.runCtx, "tcp", address)
	}
	return n.sockets.Listen(lc, address)
}

// newTarget returns the settings with which a running bucket connects to its server.
func (n *Node) newTarget(c *configs.Config, b configs.EffectiveBucket) (*backend.Target, error) {
	t, err := BackendTarget(c, b)
	if err != nil {
		return nil, err
	}
	t.LookupHost = n.lookupHost
	t.DNSCache = n.dnsCache
	t.CertificateHint = rds.CertificateHint
	if b.TrustsOnlyLoopback {
		t.Trusts = configs.IsLoopback
	}
	if c.TLS.Mode == configs.TLSOptional {
		t.Forcing = &n.forcedTLS.Forcing
	}
	if n.network != nil {
		t.DialContext = n.network.DialContext
	}
	return t, nil
}
