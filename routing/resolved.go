package routing

import (
	"context"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/backend"
)

const (
	// resolveTimeout limits all lookups for one change, so that a DNS outage cannot hold up a failover.
	resolveTimeout = 4 * time.Second
	// maxConcurrentLookups is the number of addresses that are resolved at a time.
	maxConcurrentLookups = 64
)

// resolvedAddresses has the backend.Endpoints of configured addresses. One that has none is compared only by its spelling.
type resolvedAddresses map[string][]string

// same reports whether two addresses, in lower case, lead to one server.
func (r resolvedAddresses) same(a, b string) bool {
	return a == b || slices.ContainsFunc(r[a], func(endpoint string) bool { return slices.Contains(r[b], endpoint) })
}

// includes reports whether one of some addresses leads to the server of another address.
func (r resolvedAddresses) includes(all []string, address string) bool {
	return slices.ContainsFunc(all, func(own string) bool { return r.same(own, address) })
}

// resolve looks up the addresses of both tables, if next gives a bucket a new one.
func (l *Live) resolve(ctx context.Context, old, next *Table) resolvedAddresses {
	before, after := indexBuckets(old), indexBuckets(next)
	var gained, all []string
	for _, b := range after.all {
		if was := before.find(&b); was != nil {
			gained = append(gained, slices.DeleteFunc(addresses(b), func(a string) bool { return slices.Contains(addresses(*was), a) })...)
		}
	}
	if len(gained) == 0 || l.o.LookupHost == nil {
		return nil
	}
	for _, b := range slices.Concat(before.all, after.all) {
		all = append(all, addresses(b)...)
	}
	slices.Sort(all)
	all = slices.Compact(all)

	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	endpoints := make([][]string, len(all))
	running := make(chan struct{}, maxConcurrentLookups)
	var lookups sync.WaitGroup
	for i, address := range all {
		running <- struct{}{}
		lookups.Go(func() {
			defer func() { <-running }()
			endpoints[i] = backend.Endpoints(ctx, l.o.LookupHost, address)
		})
	}
	lookups.Wait()
	resolved := resolvedAddresses{}
	for i, address := range all {
		resolved[address] = endpoints[i]
	}
	return resolved
}
