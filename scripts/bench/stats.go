package main

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/stats"
)

// spread summarizes the per-block values of a measurement.
type spread struct {
	Median float64 `json:"median"`
	Low    float64 `json:"low"`  // first quartile
	High   float64 `json:"high"` // third quartile
	Blocks int     `json:"blocks"`
}

// spreadOf summarizes values without retaining the slice. It returns zero for no values.
func spreadOf(values []float64) spread {
	if len(values) == 0 {
		return spread{}
	}
	sorted := slices.Sorted(slices.Values(values))
	return spread{Median: stats.Quantile(sorted, 0.5), Low: stats.Quantile(sorted, 0.25), High: stats.Quantile(sorted, 0.75), Blocks: len(values)}
}

// micros returns durations in microseconds, in rising order.
func micros(ds []time.Duration) []float64 {
	out := make([]float64, len(ds))
	for i, d := range ds {
		out[i] = float64(d) / float64(time.Microsecond)
	}
	slices.Sort(out)
	return out
}

// pairwise applies f to the values that a and b have for the same block.
func pairwise(a, b []float64, f func(a, b float64) float64) []float64 {
	out := make([]float64, 0, min(len(a), len(b)))
	for i := range min(len(a), len(b)) {
		out = append(out, f(a[i], b[i]))
	}
	return out
}

func minus(a, b float64) float64 { return a - b }

// ratio returns a/b, or 0 if b is 0.
func ratio(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}
