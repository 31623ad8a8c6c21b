package backend

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/netio/dnscache"
	"sluice.internal/sluice.git/internal/sleep"
)

// A failover by DNS leaves the old server running, so the names of open connections are looked up
// again. An address that is missing from one DNS response need not be gone: round-robin DNS may
// return one address at a time, and a cache may repeat that response for its whole TTL.

const (
	// dnsLookupInterval is the usual interval between lookups. dnsConfirmInterval applies while an address is missing.
	dnsLookupInterval  = 2 * time.Second
	dnsConfirmInterval = dnscache.Interval
	// minIdenticalLookups is the number of consecutive identical DNS responses that rules
	// out fast round-robin rotation.
	minIdenticalLookups = 10
	// demotionWindow is how long after a "not primary" refusal one DNS response suffices to retire a missing address.
	demotionWindow = time.Minute

	// These constants detect round-robin DNS, in which addresses disappear and come back. A name
	// counts as round-robin after minRotationReappearances such returns, because one alone may be a
	// failback. A return counts only after an absence of at most maxRotationGap. The count restarts
	// after rotationWindow without a return.
	minRotationReappearances = 2
	rotationWindow           = time.Hour
	maxRotationGap           = 10 * time.Minute
	// rotationMargin decides when an address of a round-robin name is gone. For example, if addresses
	// have always come back within a minute, one that is missing for over four minutes is gone.
	rotationMargin = 4
)

// hostName is the recent history of a name's addresses.
type hostName struct {
	latestIPs []string         // the addresses from the latest successful lookup, sorted
	repeats   int              // number of consecutive lookups that returned latestIPs
	answer    *dnscache.Answer // the result of the latest lookup, or nil
	dialedAt  time.Time        // the start of the latest dial that got addresses
	lastKnown lastKnown
	addresses map[string]*hostAddress
	demotedAt time.Time // when the host last refused a login because it was not primary
	refusing  bool      // it has accepted no login since demotedAt

	reappearances int
	reappearedAt  time.Time
	longestGap    time.Duration
}

type hostAddress struct {
	// cohort groups the connections to the address. It is nil if none was opened
	// since the address was last retired.
	cohort       *cohort
	missingSince time.Time // zero while lookups return the address
}

// advanceTo makes a the latest answer, and reports whether it is new. Dials share answers, and each must count only
// once toward minIdenticalLookups.
func (h *hostName) advanceTo(a *dnscache.Answer) bool {
	if h.answer != nil && (a == h.answer || a.At.Before(h.answer.At)) {
		return false
	}
	h.answer = a
	return true
}

// observe records the IP addresses from a successful lookup. It returns the addresses that now
// count as gone, and retires the connections to them.
func (h *hostName) observe(answer []string, now time.Time) (gone []string) {
	if answer = slices.Sorted(slices.Values(answer)); !slices.Equal(answer, h.latestIPs) {
		h.latestIPs, h.repeats = answer, 0
	}
	h.repeats++
	if now.Sub(h.reappearedAt) > rotationWindow {
		h.reappearances, h.longestGap = 0, 0
	}
	returned := false
	for _, ip := range answer {
		a := h.address(ip)
		if gap := now.Sub(a.missingSince); gap <= maxRotationGap {
			returned, h.longestGap = true, max(h.longestGap, gap)
		}
		a.missingSince = time.Time{}
	}
	if returned {
		h.reappearances, h.reappearedAt = h.reappearances+1, now
	}
	for ip, a := range h.addresses {
		if slices.Contains(answer, ip) {
			continue
		}
		if a.missingSince.IsZero() {
			a.missingSince = now
		}
		if a.cohort != nil && h.isGone(a, now) {
			a.cohort.retire()
			a.cohort, gone = nil, append(gone, ip)
		}
	}
	maps.DeleteFunc(h.addresses, func(_ string, a *hostAddress) bool {
		return a.cohort == nil && !a.missingSince.IsZero() && (now.Sub(a.missingSince) > maxRotationGap || len(h.addresses) > maxTrackedServers)
	})
	return gone
}

func (h *hostName) isGone(a *hostAddress, now time.Time) bool {
	missing := now.Sub(a.missingSince)
	switch {
	case a.missingSince.IsZero():
		return false
	case h.rotates():
		return missing > rotationMargin*max(h.longestGap, dnsLookupInterval)
	case now.Sub(h.demotedAt) < demotionWindow:
		return true
	}
	return h.repeats >= minIdenticalLookups && missing >= (minIdenticalLookups-1)*dnsConfirmInterval || missing > maxRotationGap
}

func (h *hostName) rotates() bool { return h.reappearances >= minRotationReappearances }

func (h *hostName) address(ip string) *hostAddress {
	if h.addresses[ip] == nil {
		if h.addresses == nil {
			h.addresses = map[string]*hostAddress{}
		}
		h.addresses[ip] = &hostAddress{}
	}
	return h.addresses[ip]
}

// interval returns how often to look the name up, 0 if nothing depends on it.
func (h *hostName) interval() (every time.Duration) {
	if h.answer != nil && h.dialedAt.After(h.answer.At) { // make up for the lookup that the dial has skipped
		return dnsConfirmInterval
	}
	if h.lastKnown.unconfirmed {
		every = dnsLookupInterval
	}
	for _, a := range h.addresses {
		switch {
		case a.cohort == nil:
		case !a.missingSince.IsZero() && !h.rotates():
			return dnsConfirmInterval
		default:
			every = dnsLookupInterval
		}
	}
	return every
}

// ipCohort returns the group of connections to one IP address of a host, for a new connection to join. The
// group is retired if DNS has removed the address during the login. ipCohort is called for every accepted
// login, with s.mu held.
func (s *Servers) ipCohort(host, ip string, now time.Time) *cohort {
	if h, ok := s.names.Peek(strings.ToLower(host)); ok {
		h.refusing = false
	}
	if ip == "" {
		return nil
	}
	h := getOrAdd(s.names, strings.ToLower(host))
	a := h.address(ip)
	if h.isGone(a, now) {
		late := new(cohort)
		late.retire()
		return late
	}
	if a.cohort == nil {
		a.cohort = new(cohort)
	}
	return a.cohort
}

// recordDemotion records that a host has refused a login because it was not primary.
func (s *Servers) recordDemotion(host string, now time.Time) {
	s.withName(host, func(h *hostName) {
		h.demotedAt = now
		h.refusing = true
	})
}

// recordLookup records the result of a successful lookup. It returns the addresses that now count as gone.
func (s *Servers) recordLookup(host string, a *dnscache.Answer) (gone []string) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	h := getOrAdd(s.names, strings.ToLower(host))
	if h.advanceTo(a) {
		h.lastKnown = lastKnown{ips: a.IPs}
		gone = h.observe(a.IPs, a.At)
	}
	if len(gone) > 0 { // a DNS failover explains the host's earlier "not primary" errors
		for _, p := range s.placements.Values() {
			if strings.EqualFold(hostOf(p.demotion.instance.address), host) {
				p.demotion.resetAfterFailover()
			}
		}
	}
	s.mu.Unlock()
	for _, ip := range gone {
		s.emit(Event{Kind: AddressChanged, From: ip, To: strings.Join(a.IPs, ",")})
	}
	return gone
}

// dueNames returns the names to look up now, and whether an address change or a reused answer still
// needs lookups to confirm it.
func (s *Servers) dueNames(now time.Time) (due []string, confirming bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.names.Keys() {
		h, _ := s.names.Peek(name)
		every := h.interval()
		if confirming = confirming || every == dnsConfirmInterval; every > 0 && (h.answer == nil || now.Sub(h.answer.At) >= every) {
			due = append(due, name)
		}
	}
	return due, confirming
}

// NamesDue reports whether CheckNames has anything to do.
func (t *Target) NamesDue(now time.Time) bool {
	if t.Servers == nil {
		return false
	}
	due, _ := t.Servers.dueNames(now)
	return len(due) > 0
}

// CheckNames looks up the host names of open connections, and those whose lookups fail. It retires the
// connections to addresses that are gone. It returns when no change remains to be confirmed.
func (t *Target) CheckNames(ctx context.Context) {
	for {
		due, _ := t.Servers.dueNames(time.Now())
		for _, host := range due {
			if t.checkName(ctx, host) != nil {
				return // a later call looks up the remaining names
			}
		}
		if _, confirming := t.Servers.dueNames(time.Now()); !confirming || !sleep.For(ctx, dnsConfirmInterval) {
			return
		}
	}
}
