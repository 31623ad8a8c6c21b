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
	mu        sync.Mutex
	all       []place   // a PlaceID is an index plus one
	changedAt time.Time // zero until the addresses change
	addresses []string  // the configured ones in lower case, as of the last change
	endpoints []string  // what the addresses resolve to; see endpoint
	resolved  bool      // endpoints is complete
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
	UnknownServer // the new host name has not been resolved yet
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
	case p.changedAt.IsZero(), id == 0 && asked.After(p.changedAt):
		return CurrentServer
	case id == 0 || int(id) > len(p.all):
		return FormerServer
	}
	return p.standing(p.all[id-1])
}

// standing needs mu to be held.
func (p *Places) standing(at place) Standing {
	switch {
	case slices.Contains(p.addresses, at.origin), slices.Contains(p.addresses, at.address),
		slices.Contains(p.endpoints, at.remote), slices.Contains(p.endpoints, endpoint(hostOf(at.remote), at.address)):
		return CurrentServer
	case !p.resolved:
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

// Change makes the addresses of t the current ones. It returns nil if they need no lookup. Otherwise the caller must
// call resolve until that reports true, which it also does after another change.
func (p *Places) Change(t *Target, now time.Time) (resolve func(context.Context) (done bool)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changedAt, p.addresses, p.endpoints = now, nil, nil
	var names []string
	for _, address := range t.Addresses() {
		address = strings.ToLower(address)
		p.addresses = append(p.addresses, address)
		if ip := net.ParseIP(hostOf(address)); ip != nil {
			p.endpoints = append(p.endpoints, endpoint(ip.String(), address))
		} else if !IsGateway(address) {
			names = append(names, address)
		}
	}
	if p.resolved = len(names) == 0; p.resolved {
		return nil
	}
	addresses, lookup := p.addresses, t.LookupHost
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	return func(ctx context.Context) bool {
		var found []string
		names = slices.DeleteFunc(names, func(address string) bool {
			ips, err := lookup(ctx, hostOf(address))
			for _, ip := range ips {
				found = append(found, endpoint(ip, address))
			}
			return err == nil
		})
		p.mu.Lock()
		defer p.mu.Unlock()
		if !slices.Equal(addresses, p.addresses) {
			return true
		}
		// Once the host is known, a failover host that cannot be resolved must not keep clients waiting.
		p.endpoints, p.resolved = append(p.endpoints, found...), p.resolved || !slices.Contains(names, addresses[0])
		return p.resolved
	}
}
