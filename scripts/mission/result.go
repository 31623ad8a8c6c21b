package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// result holds the measurements of one workload.
type result struct {
	workload  workload
	offered   int
	latencies []time.Duration // sorted latencies of the served calls
	elapsed   time.Duration   // the duration of the load, or until the last call was served
	errors    map[string]int  // error counts, by kind

	limit, peak int    // allowed and highest number of server connections
	logins      int    // logins counted at the server
	first       counts // totals while the tenants connected and the pool filled
	held        int    // server connections that clients held after the load
	lostUpdates int    // updates whose commit was acknowledged but did not reach the server
	server      observations
}

type counts struct{ logins, requests int }

// laterLogins returns the server logins per 1,000 requests once the pool has filled.
func (r result) laterLogins() float64 {
	return 1000 * float64(r.logins-r.first.logins) / float64(max(1, r.server.requests-r.first.requests))
}

func (r result) rate() float64 { return float64(len(r.latencies)) / r.elapsed.Seconds() }

func (r result) errorCount() (n int) {
	for _, count := range r.errors {
		n += count
	}
	return n
}

func (r result) perThousandRequests(n int) float64 {
	return 1000 * float64(n) / float64(max(1, r.server.requests))
}

// faults are the reasons why a run failed; none means that it passed.
type faults []string

func (f *faults) add(n int, what string) {
	if n > 0 {
		*f = append(*f, fmt.Sprintf("%s: %d", what, n))
	}
}

func (f *faults) addErrors(byKind map[string]int) {
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		f.add(byKind[kind], kind)
	}
}

func (f faults) verdict() string {
	if len(f) == 0 {
		return "passed"
	}
	return "FAILED: " + strings.Join(f, "; ")
}

// Faults that any workload can have.
const (
	notServed  = "calls not served"
	aboveLimit = "server connections above the limit"
	stillHeld  = "server connections held after the load"
	notReset   = "requests on another tenant's connection without a reset"
)

func (r result) faults() (f faults) {
	f.addErrors(r.errors)
	f.add(r.offered-len(r.latencies), notServed)
	f.add(r.peak-r.limit, aboveLimit)
	f.add(r.held, stillHeld)
	f.add(r.server.notReset, notReset)
	f.add(r.server.autocommits, "updates outside their transaction")
	f.add(r.lostUpdates, "committed updates lost")
	return f
}
