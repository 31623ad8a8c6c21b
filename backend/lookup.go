package backend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/netio/dnscache"
)

// A direct client needs DNS only when it connects, but a pool keeps replacing its connections. So while a name's
// latest lookup has failed, dials use its last known addresses, and only CheckNames waits for the resolver.
// Target.DNSCache keeps the number of lookups independent of the number of dials.

// lookupTimeout limits a lookup of CheckNames. It allows for a resolver that asks another name server every 5 s.
const lookupTimeout = 15 * time.Second

// lastKnown is the result of a name's last successful lookup. The zero value has no addresses to fall back on.
type lastKnown struct {
	ips []string
	// unconfirmed means that a later lookup has failed or was abandoned, so CheckNames must look the name up.
	unconfirmed bool
	failure     error // the error of the latest completed lookup
}

// recordFailure records a lookup that has returned no addresses.
func (k *lastKnown) recordFailure(err error) {
	if k.ips == nil || isNoSuchHost(err) {
		*k = lastKnown{}
		return
	}
	k.unconfirmed = true
	k.failure = err
}

// recordAbandoned records a lookup that has outlasted its caller. That is no failure: a slow resolver may be about
// to return a new address.
func (k *lastKnown) recordAbandoned() { k.unconfirmed = k.ips != nil }

// recordUnreachable forgets addresses that the server may have left, because another server may take them.
func (k *lastKnown) recordUnreachable(ips []string) {
	if slices.Equal(k.ips, ips) { // otherwise a lookup has replaced them during the dial
		*k = lastKnown{}
	}
}

// withName calls use with the record of a host name, if there is one. s.mu is held during the call.
func (s *Servers) withName(host string, use func(*hostName)) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if h, ok := s.names.Peek(strings.ToLower(host)); ok {
		use(h)
	}
}

// fallbackIPs returns the addresses to dial because the name's latest lookup has failed, or nil.
func (s *Servers) fallbackIPs(host string) (ips []string) {
	s.withName(host, func(h *hostName) {
		if h.lastKnown.failure != nil {
			ips = h.lastKnown.ips
		}
	})
	return ips
}

// OldAddresses describes the host names whose last known addresses are dialed because lookups fail, and returns
// the error of one such lookup. It returns zero values if there are none.
func (s *Servers) OldAddresses() (description string, cause error) {
	if s == nil {
		return "", nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var texts []string
	for _, name := range s.names.Keys() {
		if h, _ := s.names.Peek(name); h.lastKnown.failure != nil {
			texts = append(texts, fmt.Sprintf("%s (%s)", name, strings.Join(h.latestIPs, ", ")))
			cause = h.lastKnown.failure
		}
	}
	slices.Sort(texts)
	return strings.Join(texts, ", "), cause
}

// resolve returns the addresses at which to dial a host.
func (t *Target) resolve(ctx context.Context, host string) ([]string, error) {
	if old := t.Servers.fallbackIPs(host); old != nil {
		return old, nil
	}
	ips, err := t.lookupForDial(ctx, host)
	if err != nil {
		if old := t.Servers.fallbackIPs(host); old != nil {
			return old, nil
		}
	}
	return ips, err
}

// lookupForDial reuses a recent answer, unless the host is refusing logins because it is not primary. Such a server
// may become a readable secondary just as its name moves, and would then accept the login and fail its writes.
func (t *Target) lookupForDial(ctx context.Context, host string) ([]string, error) {
	began, maxAge := time.Now(), dnsConfirmInterval
	t.Servers.withName(host, func(h *hostName) {
		if h.refusing {
			maxAge = 0
		}
	})
	ips, err := t.lookup(ctx, host, maxAge)
	t.Servers.withName(host, func(h *hostName) {
		if err == nil && began.After(h.dialedAt) {
			h.dialedAt = began
		}
	})
	return ips, err
}

// lookup resolves a host name, and records the result. It reuses an answer that is younger than maxAge.
func (t *Target) lookup(ctx context.Context, host string, maxAge time.Duration) ([]string, error) {
	a, err := t.DNSCache.Get(ctx, host, maxAge, t.askResolver)
	if err != nil {
		t.Servers.withName(host, func(h *hostName) { h.lastKnown.recordAbandoned() })
		return nil, err
	}
	t.record(host, a)
	return a.IPs, a.Err
}

func (t *Target) record(host string, a *dnscache.Answer) {
	if a.Err != nil {
		t.Servers.recordFailedLookup(host, a)
		return
	}
	gone := t.Servers.recordLookup(host, a)
	if t.Census != nil {
		t.Census.Resolved(host, a.IPs, gone)
	}
}

// checkName is a lookup that counts as failed after lookupTimeout. It reuses a recent answer of another bucket.
func (t *Target) checkName(ctx context.Context, host string) error {
	limited, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, err := t.lookup(limited, host, dnsConfirmInterval)
	if err != nil && dnscache.HasEnded(limited) && !dnscache.HasEnded(ctx) {
		t.record(host, &dnscache.Answer{Err: err, At: time.Now()})
	}
	return err
}

// recordFailedLookup records a lookup's error, which retires no connections.
func (s *Servers) recordFailedLookup(host string, a *dnscache.Answer) {
	s.withName(host, func(h *hostName) {
		if h.advanceTo(a) {
			h.lastKnown.recordFailure(a.Err)
		}
	})
}

// askResolver returns from 1 to maxAddresses addresses, or an error.
func (t *Target) askResolver(ctx context.Context, host string) (ips []string, err error) {
	if t.LookupHost != nil {
		ips, err = t.LookupHost(ctx, host)
	} else {
		ips, err = lookUpHost(ctx, net.DefaultResolver, host)
	}
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return ips[:min(len(ips), maxAddresses)], err
}

// lookUpHost is r.LookupHost, but it verifies "no such host". The resolver can also report that if the query for
// IPv4 addresses fails while a cache still knows that the name has no IPv6 address.
func lookUpHost(ctx context.Context, r *net.Resolver, host string) ([]string, error) {
	ips, err := r.LookupHost(ctx, host)
	if !isNoSuchHost(err) {
		return ips, err
	}
	found, err := r.LookupIP(ctx, "ip4", host)
	for _, ip := range found {
		ips = append(ips, ip.String())
	}
	return ips, err
}

func isNoSuchHost(err error) bool {
	failed, ok := errors.AsType[*net.DNSError](err)
	return ok && failed.IsNotFound
}
