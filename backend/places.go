package backend

import (
	"cmp"
	"context"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// Places records where a bucket's connections lead, so that a change of its address can tell the connections to a
// former server from those to the same server under another name. The zero value is ready for concurrent use.
//
// Two addresses are the same server only if they lead to the same IP address and port. Equal server names prove
// nothing, because a restored copy of a server can keep its name.
type Places struct {
	mu     sync.Mutex
	all    []place        // a PlaceID is an index plus one
	change *AddressChange // the last one; nil until the addresses change
}

// AddressChange is what a bucket knows about its new addresses. Places.mu guards the fields that change.
type AddressChange struct {
	places     *Places
	at         time.Time
	lookup     func(ctx context.Context, host string) ([]string, error)
	addresses  []string // the configured ones, in lower case
	unresolved []string // those of them that still need a lookup; only Resolve uses it
	endpoints  []string // what the addresses resolve to; see endpoint
	resolved   bool     // endpoints has those of the bucket's host
	answered   bool     // one of the addresses has completed a handshake
	settled    chan struct{}
}

// PlaceID identifies one of a bucket's Places. It takes one byte, because every client stores it. The zero value
// stands for a place that is not recorded.
type PlaceID uint8

// place is where a connection leads. Its fields are in lower case.
type place struct {
	origin  string // the configured address that has led to address
	address string
	remote  string // the IP address and port
}

// Standing says whether a connection leads to one of its bucket's current servers.
type Standing int

// The values of Standing.
const (
	CurrentServer Standing = iota
	FormerServer
	UnknownServer // the new address has not been resolved yet, or has not answered
)

// endpoint returns address with an IP address in place of its host. It keeps the port or the instance name.
func endpoint(ip, address string) string {
	if _, instance, named := strings.Cut(address, `\`); named {
		return ip + `\` + instance
	}
	_, port, _ := net.SplitHostPort(address)
	return net.JoinHostPort(ip, port)
}

// place records where w leads.
func (w *Wire) place() PlaceID {
	t := w.target
	if t.Places == nil {
		return 0
	}
	return t.Places.add(place{strings.ToLower(cmp.Or(t.origin, t.Address)), strings.ToLower(w.Address), w.RemoteAddr().String()})
}

func (p *Places) add(at place) PlaceID {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.all, at); i >= 0 {
		return PlaceID(i + 1)
	}
	if len(p.all) == math.MaxUint8 {
		return 0
	}
	p.all = append(p.all, at)
	return PlaceID(len(p.all))
}

// Standing judges a connection. asked is when its client asked for it, which decides if the place is not recorded.
func (p *Places) Standing(id PlaceID, asked time.Time) Standing {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.change == nil, id == 0 && asked.After(p.change.at):
		return CurrentServer
	case id == 0 || int(id) > len(p.all):
		return FormerServer
	}
	return p.standing(p.all[id-1])
}

// standing needs mu to be held.
func (p *Places) standing(at place) Standing {
	switch c := p.change; {
	case c == nil, slices.Contains(c.addresses, at.origin), slices.Contains(c.addresses, at.address),
		slices.Contains(c.endpoints, at.remote), slices.Contains(c.endpoints, endpoint(hostOf(at.remote), at.address)):
		return CurrentServer
	case !c.resolved || !c.answered:
		return UnknownServer
	}
	return FormerServer
}

// IsFormerName reports whether address, which the bucket no longer has, has only led to its current servers.
func (p *Places) IsFormerName(address string) (found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range p.all {
		if !strings.EqualFold(at.origin, address) {
			continue
		}
		if p.standing(at) != CurrentServer {
			return false
		}
		found = true
	}
	return found
}

// IsGateway reports whether a host is an Azure SQL server, many of which share an IP address.
func IsGateway(host string) bool { return strings.Contains(strings.ToLower(host), ".database.") }

// Change makes the addresses of t the current ones. The caller must Resolve the result.
func (p *Places) Change(t *Target, now time.Time) *AddressChange {
	c := &AddressChange{places: p, at: now, lookup: t.LookupHost, settled: make(chan struct{})}
	if c.lookup == nil {
		c.lookup = net.DefaultResolver.LookupHost
	}
	for _, address := range t.Addresses() {
		address = strings.ToLower(address)
		c.addresses = append(c.addresses, address)
		if ip := net.ParseIP(hostOf(address)); ip != nil {
			c.endpoints = append(c.endpoints, endpoint(ip.String(), address))
		} else if !IsGateway(address) {
			c.unresolved = append(c.unresolved, address)
		}
	}
	c.resolved = len(c.unresolved) == 0
	p.mu.Lock()
	defer p.mu.Unlock()
	if was := p.change; was != nil && !was.answered {
		close(was.settled)
	}
	p.change = c
	return c
}

// Resolve looks the new host names up. It returns false if it must be called again. A failover host that cannot be
// resolved does not count, because it must not keep clients waiting.
func (c *AddressChange) Resolve(ctx context.Context) (done bool) {
	var found []string
	c.unresolved = slices.DeleteFunc(c.unresolved, func(address string) bool {
		ips, err := c.lookup(ctx, hostOf(address))
		for _, ip := range ips {
			found = append(found, endpoint(ip, address))
		}
		return err == nil
	})
	c.places.mu.Lock()
	defer c.places.mu.Unlock()
	c.endpoints, c.resolved = append(c.endpoints, found...), !slices.Contains(c.unresolved, c.addresses[0])
	return c.resolved || c.places.change != c
}

// Settled returns a channel that is closed once one of the addresses has answered, or another change has replaced c.
func (c *AddressChange) Settled() <-chan struct{} { return c.settled }

// AwaitsAnswer reports whether the addresses have changed, and none of the new ones has answered.
func (p *Places) AwaitsAnswer() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.change != nil && !p.change.answered
}

// recordHandshake notes that a configured address has led to a SQL Server. p may be nil.
func (p *Places) recordHandshake(origin string) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.change; c != nil && !c.answered && slices.Contains(c.addresses, strings.ToLower(origin)) {
		c.answered = true
		close(c.settled)
	}
}
