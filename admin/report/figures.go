package report

import (
	"fmt"

	"sluice.internal/sluice.git/internal/plural"
)

// This file words the numbers of the verdicts. Each function adds up the buckets to which its verdict applies, and
// returns whole sentences, each with a leading space.

// describeForecast says what the observed programs would hold while idle, and which limit would keep their waits safe.
func describeForecast(buckets []*Bucket) string {
	var programs, held, best, limit int
	for _, b := range buckets {
		programs += b.forecastPrograms()
		held += b.IdleHolders + b.unobservedPrograms()
		low, _ := b.forecastSafeLimits()
		best += low
		limit += b.EstimatedLimit
	}
	text := fmt.Sprintf(" %s would hold %s while idle, and a limit of about %d would keep waits within %s.",
		plural.Count(programs, "program"), plural.Count(held, "connection"), limit, waitText(SafeWait.Seconds()))
	if savesLittle(best, programs) && 2*held >= programs { // busy clients can always wait for each other
		text += " That saves little or nothing."
	} else if !savesLittle(best, limit) {
		text += " The measurement in transaction pooling may allow a lower one."
	}
	return text
}

// forecastSafeLimits returns the lowest limit with safe waits, if inspection and the reading of stored code release all
// that they might, and if they release nothing. It returns the limits that avoid waits if there is no history, or if
// the node's own round trips matter, because the history of observed clients lacks those.
func (b *Bucket) forecastSafeLimits() (low, high int) {
	if !b.Day.isUsable() || 4*b.OverheadConnections > b.Needed {
		return b.bestLimit(), b.RecommendedConnections
	}
	low = b.Day.LowestLimit + b.unobservedPrograms() // the history assumes inspection
	high = low + b.Programs.InspectionSaves + b.NeededAtMost - b.Needed
	if !b.wantsInspection() && !b.InspectTransactions {
		low += b.Programs.InspectionSaves
	}
	return min(low, b.bestLimit()), min(high, b.RecommendedConnections)
}

// forecastPrograms returns how many programs the estimated limit is for.
func (b *Bucket) forecastPrograms() int { return b.PeakConnections + b.unobservedPrograms() }

// unobservedPrograms omits a single unobserved connection, which is usually the bucket's own.
func (b *Bucket) unobservedPrograms() int {
	if b.isObserved() && b.Unobserved > 1 {
		return b.Unobserved
	}
	return 0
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

// describeDay says what idle programs have held, and the lowest limit with safe waits. It returns "" unless every
// bucket has a complete history.
func describeDay(buckets []*Bucket) string {
	var sum Day
	isShort := false
	for _, b := range buckets {
		if !b.Day.isUsable() {
			return ""
		}
		sum.Held += b.Day.Held
		sum.LowestLimit += b.Day.LowestLimit
		isShort = isShort || b.Day.coverage.Measured < MinDuration
	}
	if isShort {
		return sum.figures(SafeWait) + " These figures cover less than a day."
	}
	return sum.figures(SafeWait)
}

// describeLowerLimit is describeDay, or else compares the recommended limits with the current ones.
func describeLowerLimit(buckets []*Bucket) string {
	if text := describeDay(buckets); text != "" {
		return text
	}
	var recommended, current int
	for _, b := range buckets {
		recommended += b.RecommendedConnections
		current += b.MaxConnections
	}
	return fmt.Sprintf(" The programs need about %d of %d connections.", recommended, current)
}
