package report

import (
	"fmt"

	"sluice.internal/sluice.git/internal/plural"
)

// This file words the numbers of the verdicts. Each function adds up the buckets to which its verdict applies, and
// returns whole sentences, each with a leading space.

// describeForecast compares the observed programs with the estimated limit.
func describeForecast(buckets []*Bucket) string {
	var programs, best, worst int
	for _, b := range buckets {
		programs += b.forecastPrograms()
		best += b.bestLimit()
		worst += b.RecommendedConnections
	}
	need := plural.Count(worst, "connection")
	if best < worst {
		need = span(best, worst) + " connections"
	}
	text := fmt.Sprintf(" %s would need about %s.", plural.Count(programs, "program"), need)
	if savesLittle(best, programs) {
		text += " That saves little or nothing."
	}
	return text
}

// forecastPrograms returns how many programs the estimated limit is for. A single unobserved connection is usually the
// bucket's own.
func (b *Bucket) forecastPrograms() int {
	if b.isObserved() && b.Unobserved > 1 {
		return b.PeakConnections + b.Unobserved
	}
	return b.PeakConnections
}

// describeIdleHolders says how little transaction pooling would save. It omits servers that cannot be pooled at all.
func describeIdleHolders(buckets []*Bucket) string {
	var programs, holders int
	for _, b := range buckets {
		if !b.ResetCheckFailed {
			programs += b.PeakConnections
			holders += b.IdleHolders
		}
	}
	if programs == 0 {
		return ""
	}
	return fmt.Sprintf(" In transaction pooling, %s would still need at least %s.", plural.Count(programs, "program"), plural.Count(holders, "connection"))
}

// describeLowerLimit compares the recommended limits with the current ones.
func describeLowerLimit(buckets []*Bucket) string {
	var recommended, current int
	for _, b := range buckets {
		recommended += b.RecommendedConnections
		current += b.MaxConnections
	}
	return fmt.Sprintf(" The programs need about %d of %d connections.", recommended, current)
}
