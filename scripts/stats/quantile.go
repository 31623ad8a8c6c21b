// Package stats computes summary statistics of measurements.
package stats

import (
	"math"
	"slices"
)

// Quantile interpolates between the two values nearest to q, which is from 0 to
// 1. sorted is in ascending order; without values the result is 0.
func Quantile[T ~int64 | ~float64](sorted []T, q float64) T {
	if len(sorted) == 0 {
		return 0
	}
	at := q * float64(len(sorted)-1)
	below := int(math.Floor(at))
	if below == len(sorted)-1 {
		return sorted[below]
	}
	share := at - float64(below)
	return T(float64(sorted[below])*(1-share) + float64(sorted[below+1])*share)
}

// Median returns the median of unsorted values.
func Median[T ~int64 | ~float64](values []T) T {
	return Quantile(slices.Sorted(slices.Values(values)), 0.5)
}
