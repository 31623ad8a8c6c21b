package report

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/observation/readiness"
)

const (
	// minRequests is how many requests a recommendation must be based on.
	minRequests = 100
	// minObservationPeriod is the minimum observation time. A shorter one has probably missed the peak load.
	minObservationPeriod = 24 * time.Hour
)

// coverWholeDay is the advice for a shorter observation or measurement.
const coverWholeDay = "Make sure that this covers a busy day from the programs' start until they close, because pins peak at the end of the day."

// withHeadroom returns n connections plus 25%, plus one for the bucket's own login.
func withHeadroom(n int) int { return n + (n+3)/4 + 1 }

// conclude sets the status, the recommendation and the remedies.
func (b *Bucket) conclude(s settings, now time.Time) {
	for _, a := range b.Apps {
		for i := range a.Findings {
			a.Findings[i].Remedy = b.remedyFor(&a, a.Findings[i])
		}
	}
	b.Notes = nil
	b.RecommendedConnections = 0
	b.InspectedConnections = 0
	b.EstimatedLimit = 0
	b.OverheadConnections = b.overhead(s)
	if b.Measures() {
		b.concludeMeasured(s, now)
	} else {
		b.concludeObserved(s, now)
	}
	b.addNoteIf(b.Waiting > 0, "Waiting now for max_connections (%d): %s.", b.MaxConnections, plural.Count(b.Waiting, "client"))
	b.addIdentityNotes()
	b.addInspectionNote()
}

func (b *Bucket) remedyFor(a *readiness.App, f readiness.Finding) string {
	applied := remedy.Applied{Unchangeable: b.IgnoresErrors}
	if f.Reason == readiness.ReasonIdleTransaction && a.Programs.Transactions.Unproven > 0 {
		return "inspect_transactions can release those without a write or lock. For the others: " + applied.For(f.Reason)
	}
	return applied.ForFinding(f, b.HasLogin)
}

// overhead estimates how many connections Sluice's own queries would occupy in transaction pooling, in
// addition to b.Needed. It counts the extra round trips for client requests, and the routine checks of
// stored code.
func (b *Bucket) overhead(s settings) int {
	checks := float64(min(s.codeChecksPerSecond, b.Pools.Databases)) * b.Overhead.RoundTrip.Seconds() // each database is checked at most once a second
	requests := min(math.Ceil(b.Overhead.Connections(s.willShareDatabases)), float64(max(b.PeakConnections-b.Needed, 0)))
	return int(requests + math.Round(checks))
}

// concludeObserved predicts the effect of transaction pooling.
func (b *Bucket) concludeObserved(s settings, now time.Time) {
	switch {
	case b.Clients == 0 && !b.isObserved():
		b.Status, b.Summary = NotObserved, "not in observe mode (pooling: "+b.Pooling+")"
		return
	case b.Requests < minRequests:
		b.setTooFewRequests(b.Requests)
	case b.ResetCheckFailed:
		b.Status, b.Summary = NoBenefit, "keep session pooling: the server failed the reset check (see sluice verify)"
	case b.savesLittle(b.IdleHolders), b.refusesUnnamed:
		b.setNoSaving()
	default:
		b.setReady(b.limitFor(b.NeededAtMost, s), b.limitFor(b.NeededAtMost-b.inspectionSaves(), s))
	}
	if b.Clients == 0 {
		return
	}
	b.addNoteIf(!b.isObserved(), "The bucket is no longer in observe mode (pooling: %s). These figures are from the clients that logged in while it was.", b.Pooling)
	b.addNoteIf(b.isObserved() && now.Sub(b.Since) < minObservationPeriod, "Observed for only %v. "+coverWholeDay, age(b.Since, now))
	b.addNoteIf(b.PeakConnections >= b.MaxConnections && b.isObserved(), "The bucket reached max_connections (%d). Clients that were queued or rejected are not included, so the real need may be higher.", b.MaxConnections)
	b.addNoteIf(b.Unobserved > 1 && b.isObserved(), "%d connections are in use by clients that are not observed, because of their route or because they logged in earlier.", b.Unobserved)
	b.addNoteIf(b.Status == Ready && b.Needed > 2*b.NeededP99, "The peak was brief, so a stall or a wave may have raised the estimate.")
	b.addNoteIf(b.Status == Ready && b.savesLittle(b.bestP99()),
		"Nearly all clients were busy at the same time, which sets the estimate. Idle clients would keep only %s, so a lower limit may be enough if requests can wait at such times.",
		plural.Count(b.IdleHolders, "connection"))
	b.addNoteIf(b.Status == Ready && b.savesLittle(b.bestLimit()) && 2*b.IdleHolders >= b.PeakConnections,
		"Idle clients would keep %d of %d connections, for %s. If you cannot change the programs, keep session pooling, which needs about as many connections.",
		b.IdleHolders, b.PeakConnections, b.holdCauses())
	b.addNoteIf(b.NeededAtMost > b.Needed, "Some procedures were not analyzed. The estimate assumes that they pin their callers, and Sluice cannot tell whether it would refuse them.")
	b.addNoteIf(b.HasLogin && b.hasFinding(readiness.ReasonUnread), "The bucket's login could not read some procedures. Its password or permissions may be wrong, or the bucket had no free connection.")
	b.addNoteIf(b.Status == Ready && b.Pools.Connections > b.EstimatedLimit,
		"A connection serves only one login and database. At the estimated limit, Sluice may have to reconnect when clients of different logins or databases take turns.")
}

// savesLittle reports whether the given number of connections is less than 10% below those of session pooling.
func (b *Bucket) savesLittle(connections int) bool {
	return savesLittle(connections, b.PeakConnections)
}

func savesLittle(pooled, unpooled int) bool { return 10*pooled > 9*unpooled }

// setNoSaving concludes that idle clients would keep nearly all connections. Busy clients are no reason to keep session
// pooling, because their requests can wait for each other.
func (b *Bucket) setNoSaving() {
	b.Status = NoBenefit
	b.Summary = "keep session pooling: transaction pooling would save less than 10%"
	b.addNoteIf(true, "Idle clients would keep %d of %d connections, for %s.", b.IdleHolders, b.PeakConnections, b.holdCauses())
}

func (b *Bucket) holdCauses() string {
	if len(b.SessionApps) > 0 || b.refusesUnnamed {
		return "session pooling, pins or open transactions"
	}
	return "pins or open transactions"
}

// limitFor returns the estimated limit for the observed clients' need.
func (b *Bucket) limitFor(needed int, s settings) int {
	limit := min(withHeadroom(needed+b.OverheadConnections), b.PeakConnections+1) // one for each program, and the bucket's own
	// Unobserved clients need connections too. But after observe mode has ended, they take the
	// place of the observed clients, and adding them would count the same load twice.
	if b.isObserved() {
		limit += b.Unobserved
	}
	return b.clampWithReserve(limit, s)
}

const briefPeak = "The peak was brief: %d connections would have served 99%% of the requests without a wait. But with that limit, requests can time out during such a peak."

// clampWithReserve turns a need of n connections into a value for max_connections. It adds the reserve
// connections, and raises the sum to at least min_idle. The result never exceeds the current
// max_connections, because only the DBA knows whether the server can take more.
func (b *Bucket) clampWithReserve(n int, s settings) int {
	return max(min(max(n+b.furtherInspectors(s)+b.reserved(s), b.MinIdle), b.MaxConnections), 1)
}

// furtherInspectors returns the connections that nodes reserve for inspection. withHeadroom has counted the first.
func (b *Bucket) furtherInspectors(s settings) int {
	if b.InspectTransactions || b.wantsInspection() {
		return max(s.nodes-1, 0)
	}
	return 0
}

// needsSharing reports whether to recommend pool.share_databases. Two things must be true: a
// connection per database would be more than the load needs, and sharing would at least halve the
// number of separate pools.
func (b *Bucket) needsSharing() bool {
	if m := b.Measured; b.Status == Measured {
		return m.Keys > withHeadroom(m.Peak) && m.Keys >= 2*m.SharedKeys
	}
	return b.Status == Ready && b.Pools.Databases > b.RecommendedConnections && b.Pools.Databases >= 2*b.Pools.Logins
}

// bestLimit returns the lower of the estimated limits with and without inspection.
func (b *Bucket) bestLimit() int { return cmp.Or(b.InspectedConnections, b.RecommendedConnections) }

// setReady sets the estimated limits without inspection, and at best with it.
func (b *Bucket) setReady(limit, inspected int) {
	b.Status = Ready
	b.RecommendedConnections = limit
	b.InspectedConnections = 0
	if inspected < limit {
		b.InspectedConnections = inspected
	}
	_, safe := b.forecastSafeLimits()
	b.setEstimatedLimit(safe)
}

func (b *Bucket) setEstimatedLimit(limit int) {
	b.EstimatedLimit = limit
	b.Summary = fmt.Sprintf("enable transaction pooling; later about max_connections %d (now %d)", limit, b.MaxConnections)
}

func (b *Bucket) setTooFewRequests(requests int64) {
	b.Status, b.Summary = TooLittleData, fmt.Sprintf("too little data: %d of at least %d requests", requests, minRequests)
}

func (b *Bucket) addNoteIf(applies bool, format string, args ...any) {
	if applies {
		b.Notes = append(b.Notes, fmt.Sprintf(format, args...))
	}
}

func age(since, now time.Time) time.Duration { return max(now.Sub(since), 0).Round(time.Second) }
