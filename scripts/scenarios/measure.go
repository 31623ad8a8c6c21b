package main

import (
	"maps"
	"math"
	"slices"

	"sluice.internal/sluice.git/scripts/load"
)

func (p Phase) contains(at float64) bool { return at >= p.From && at <= p.To }

func (p Phase) seconds() float64 { return p.To - p.From }

// rate returns a client group's mean operations per second in a phase.
func (l Load) rate(p Phase) float64 {
	tick := l.Result.Config.Tick.Seconds()
	sum, ticks := 0.0, 0
	for _, x := range l.Result.Series {
		// A tick counts if all of it lies within the phase.
		if at := x.At + l.Offset; p.contains(at) && p.contains(at-tick) {
			sum += float64(x.Operations)
			ticks++
		}
	}
	if ticks == 0 || tick == 0 {
		return 0
	}
	return sum / (float64(ticks) * tick)
}

// failures counts the errors outside the given classes.
func (l Load) failures(except ...load.Class) int64 {
	sum := int64(0)
	for _, f := range l.Result.Failures {
		if !slices.Contains(except, f.Class) {
			sum += f.Count
		}
	}
	return sum
}

// line is a straight line through points: y = intercept + slope*x.
type line struct{ intercept, slope float64 }

// fit computes the least-squares line through the points.
func fit(x, y []float64) line {
	n := float64(len(x))
	if n < 2 {
		return line{}
	}
	var sx, sy, sxx, sxy float64
	for i := range x {
		sx, sy, sxx, sxy = sx+x[i], sy+y[i], sxx+x[i]*x[i], sxy+x[i]*y[i]
	}
	d := n*sxx - sx*sx
	if d == 0 {
		return line{intercept: sy / n}
	}
	slope := (n*sxy - sx*sy) / d
	return line{(sy - slope*sx) / n, slope}
}

// intervalMinima groups the samples into intervals of stretch seconds. It returns each interval's
// midpoint in x and its lowest value in y. Taking the minimum removes the sawtooth that garbage
// collection causes even in a stable heap.
func intervalMinima(samples []NodeSample, value func(NodeSample) float64, stretch float64) (x, y []float64) {
	least := map[int]float64{}
	for _, s := range samples {
		k := int(s.At / stretch)
		if old, ok := least[k]; !ok || value(s) < old {
			least[k] = value(s)
		}
	}
	for _, k := range slices.Sorted(maps.Keys(least)) {
		x, y = append(x, (float64(k)+0.5)*stretch), append(y, least[k])
	}
	return x, y
}

// growth estimates how much one of a node's metrics, such as its heap size, grew during a phase. It
// fits a straight line through the points from intervalMinima. It returns how far the line rises
// during the phase, and the line's value at the start.
func (r Record) growth(node int, p Phase, value func(NodeSample) float64) (grown, start float64) {
	const stretches = 12
	var of []NodeSample
	for _, s := range r.Nodes {
		if s.Node == node && p.contains(s.At) {
			of = append(of, s)
		}
	}
	x, y := intervalMinima(of, value, p.seconds()/stretches)
	l := fit(x, y)
	return l.slope * p.seconds(), l.intercept + l.slope*p.From
}

// fleetSums sums a value over all nodes, for each round of samples in a phase. It omits rounds in
// which fewer nodes answered than in others.
func (r Record) fleetSums(p Phase, value func(NodeSample) float64) []float64 {
	sums, answered, most := map[float64]float64{}, map[float64]int{}, 0
	var rounds []float64
	for _, s := range r.Nodes {
		if !p.contains(s.At) {
			continue
		}
		if answered[s.At] == 0 {
			rounds = append(rounds, s.At)
		}
		sums[s.At] += value(s)
		answered[s.At]++
		most = max(most, answered[s.At])
	}
	var list []float64
	for _, at := range rounds {
		if answered[at] == most {
			list = append(list, sums[at])
		}
	}
	return list
}

func mean(list []float64) float64 {
	if len(list) == 0 {
		return 0
	}
	sum := 0.0
	for _, v := range list {
		sum += v
	}
	return sum / float64(len(list))
}

func largest(list []float64) float64 {
	return slices.Max(append([]float64{0}, list...))
}

// recoveryTime finds the first period of minSeconds in which the bucket always had at least
// minSessions sessions. It returns the seconds from start to the beginning of that period, or +Inf
// if there is no such period.
func (r Record) recoveryTime(bucket int, start float64, minSessions int, minSeconds float64) float64 {
	since := math.Inf(1)
	for _, c := range r.Counts {
		switch {
		case c.At < start:
			continue
		case c.Sessions[bucket] < minSessions:
			since = math.Inf(1)
		case math.IsInf(since, 1):
			since = c.At
		}
		if c.At-since >= minSeconds {
			return since - start
		}
	}
	return math.Inf(1)
}
