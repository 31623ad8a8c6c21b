package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// This file reports the variants with a schema or a login per tenant.

const (
	targetDDLSlowdown     = 1.2
	targetLoginRoundTrips = 3
)

// tenancyCounts are the server's totals for those variants.
type tenancyCounts struct{ objectScans, textScans, awaitedLogins, awaitedHandshakes int64 }

func (e *legacyEngine) tenancyCounts() tenancyCounts {
	c := tenancyCounts{awaitedLogins: e.waits.logins.Load(), awaitedHandshakes: e.waits.handshakes.Load()}
	if e.schemas != nil {
		c.objectScans = e.schemas.objectScans.Load()
		c.textScans = e.schemas.textScans.Load()
	}
	return c
}

// othersP99 returns the p99, in milliseconds, of the tenants that use no scratch table. A run without
// DDL leaves out the same tenants.
func (r legacyResult) othersP99() float64 {
	calls := schedule(r.loadOptions())
	scratch := scratchCalls(calls)
	excluded := map[time.Duration]bool{}
	for _, own := range calls {
		if slices.ContainsFunc(own, func(c call) bool { return scratch[c] }) {
			for _, c := range own {
				excluded[c.due] = true
			}
		}
	}
	return milliseconds(r.total().out.latencies(func(s sample) bool { return r.measured().contains(s.due) && !excluded[s.due] }), 0.99)
}

func (r legacyResult) schemaFigures() []figure {
	if !r.ownSchema {
		return nil
	}
	relative := figure{name: "Relative to no DDL"}
	if r.p99WithoutDDL > 0 {
		relative.value = r.againstTarget(r.othersP99()/r.p99WithoutDDL, targetDDLSlowdown, true)
	}
	return []figure{
		{"Other tenants' p99 (ms)", fmt.Sprintf("%.0f", r.othersP99())},
		relative,
		{"Queries that scan all objects", fmt.Sprint(r.last.tenancy.objectScans - r.first.tenancy.objectScans)},
		{"Queries that scan all module text", fmt.Sprint(r.last.tenancy.textScans - r.first.tenancy.textScans)},
	}
}

func (r legacyResult) loginFigures() []figure {
	if !r.ownLogin {
		return nil
	}
	m := r.total()
	logins := m.perCall(float64(r.last.tenancy.awaitedLogins - r.first.tenancy.awaitedLogins))
	handshakes := m.perCall(float64(r.last.tenancy.awaitedHandshakes - r.first.tenancy.awaitedHandshakes))
	trips := 1 + logins + handshakeRoundTrips*handshakes + m.perCall(float64(sumContaining(r.waited(), "")))
	return []figure{
		{"Logins waited for per call", fmt.Sprintf("%.2f", logins)},
		{"Handshakes waited for per call", fmt.Sprintf("%.3f", handshakes)},
		{"Round trips per call", r.againstTarget(trips, targetLoginRoundTrips, true)},
		{"Handshakes in the whole run", strconv.Itoa(r.handshakes)},
		{"Abandoned handshakes", strconv.Itoa(r.abandoned)},
	}
}

// tenancyParagraphs returns a description and a table for the variants with a schema per tenant, and for those with
// a login per tenant, if they were run.
func tenancyParagraphs(results []legacyResult) (all []string) {
	add := func(row func(legacyResult) []figure, text string) {
		if shown := slices.DeleteFunc(slices.Clone(results), func(r legacyResult) bool { return row(r) == nil }); len(shown) > 0 {
			all = append(all, text, legacyTable(shown, row))
		}
	}
	tenants := results[0].tenants
	add(legacyResult.schemaFigures, fmt.Sprintf("In `legacy-schemas`, each program uses TDS 7.4 and has its own schema, in a simulated catalog of %d objects. "+
		"A scan of all objects is assumed to take %v, and one of all module text %v. The scratch table has a default and an index. "+
		"The target is that this DDL raises the p99 of other tenants by a factor of at most %g.",
		tenants*objectsPerTenant, catalogWork{objectScans: 1}.duration(tenants), catalogWork{textScans: 1}.duration(tenants), targetDDLSlowdown))
	add(legacyResult.loginFigures, fmt.Sprintf("In `legacy-logins`, each program uses TDS 7.4 and has its own login. The rate is lower, because both ends of every handshake share the machine. "+
		"The link to the server has TLS and a round-trip time of %v, "+
		"so latency is not compared with `legacy-direct`. Round trips per call is the average of: one request, the login, %d for a handshake that was not ready, and the extra round trips. "+
		"The target is at most %d.", loginsRoundTrip, handshakeRoundTrips, targetLoginRoundTrips))
	return all
}
