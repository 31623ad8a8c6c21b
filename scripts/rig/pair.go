package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"sluice.internal/sluice.git/sandbox"
)

// How nodes find the primary server of a bucket.
const (
	ServersSingle = "single" // there is no other server
	ServersDNS    = "dns"    // a host name resolves to the primary; the other is a readable secondary
	ServersHosts  = "hosts"  // both are configured; the other is a readable secondary
	ServersMirror = "mirror" // both are configured and announce each other; the other refuses logins
)

// ServerForms lists the values of Options.ServerForm.
func ServerForms() []string { return []string{ServersSingle, ServersDNS, ServersHosts, ServersMirror} }

// Pair is two servers with the same data, one of which is the primary. Each
// counts its own connections. The methods may be called from any goroutine.
type Pair struct {
	Servers  [2]*Server
	HostName string // resolves to the primary, if the pair has a DNS

	mirrored bool
	dns      *DNS

	mu      sync.Mutex
	primary int
}

// PairOptions describe a Pair.
type PairOptions struct {
	Bucket   int       // bucket number, from 0; determines the server and database names
	Hosts    [2]string // IPv4 addresses of this process
	Port     int       // port of both servers
	Mirrored bool      // database mirroring instead of an availability group
	DNS      *DNS      // may be nil
}

// StartPair starts two servers, of which the first is the primary. It uses only
// LoginDelay, ServerKeepAlive and Prepare from o.
func StartPair(ctx context.Context, o Options, po PairOptions) (*Pair, error) {
	p := &Pair{HostName: BucketName(po.Bucket) + ".sluice.test", mirrored: po.Mirrored, dns: po.DNS}
	addr := func(i int) string { return net.JoinHostPort(po.Hosts[i], strconv.Itoa(po.Port)) }
	first, err := startServer(ctx, o, po.Bucket, addr(0), nil)
	if err != nil {
		return nil, err
	}
	second, err := startServer(ctx, o, po.Bucket, addr(1), first)
	if err != nil {
		return nil, errors.Join(err, first.Close())
	}
	p.Servers = [2]*Server{first, second}
	if p.mirrored {
		first.SetPartner(second.partnerName())
		second.SetPartner(first.partnerName())
	}
	second.SetRole(p.standbyRole())
	p.updateDNS()
	return p, nil
}

// DefaultPort is the port that drivers use for a server name without one.
const DefaultPort = 1433

func (s *Server) partnerName() string {
	if s.port == DefaultPort {
		return s.host
	}
	return fmt.Sprintf("%s,%d", s.host, s.port)
}

func (p *Pair) standbyRole() sandbox.Role {
	if p.mirrored {
		return sandbox.RoleMirror
	}
	return sandbox.RoleSecondary
}

func (p *Pair) updateDNS() {
	if p.dns != nil {
		p.dns.Set(p.HostName, p.Servers[p.primary].host)
	}
}

// Primary is the server that applications should use.
func (p *Pair) Primary() *Server {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Servers[p.primary]
}

// Suspend begins a planned failover: both servers end their sessions and refuse
// logins until Promote.
func (p *Pair) Suspend() {
	role := sandbox.RoleResolving
	if p.mirrored {
		role = sandbox.RoleMirror
	}
	for _, s := range p.Servers {
		s.SetRole(role)
	}
}

// Promote exchanges the servers' roles and updates DNS. Sessions on the old
// primary continue, unless it becomes a mirror.
func (p *Pair) Promote() { p.exchange(p.standbyRole()) }

// MoveName makes the other server the primary and updates DNS, but the old
// primary keeps accepting writes, as after a migration.
func (p *Pair) MoveName() { p.exchange(sandbox.RolePrimary) }

func (p *Pair) exchange(old sandbox.Role) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Servers[p.primary].SetRole(old)
	p.primary = 1 - p.primary
	p.Servers[p.primary].SetRole(sandbox.RolePrimary)
	p.updateDNS()
}

// Close stops both servers.
func (p *Pair) Close() error { return errors.Join(p.Servers[1].Close(), p.Servers[0].Close()) }
