package readiness

import (
	"cmp"
	"slices"
	"time"
)

// Demand is a number of connections, by what they are needed for. It omits those that a waiting request would get at once.
type Demand struct {
	Running int `json:"running_requests"` // including waiting requests, and Sluice's own queries
	Edits   int `json:"open_edits"`       // idle transactions that cannot be released
	Pins    int `json:"pins"`
	Other   int `json:"other_holds"`

	// Uninspected is the part of Edits that may only have read, and Delayed is the part of Other that waits for an inspection.
	Uninspected int `json:"uninspected_edits,omitempty"`
	Delayed     int `json:"inspection_waits,omitempty"`
}

// Total returns the number of connections.
func (d Demand) Total() int { return d.Running + d.Edits + d.Pins + d.Other }

func (d Demand) plus(o Demand) Demand {
	return Demand{d.Running + o.Running, d.Edits + o.Edits, d.Pins + o.Pins, d.Other + o.Other, d.Uninspected + o.Uninspected, d.Delayed + o.Delayed}
}

// SampleInterval is the intended time between samples.
const SampleInterval = 100 * time.Millisecond

const (
	// A level is sustained if one in sustainedShare samples of a window reaches it: 5 seconds in 30.
	windowSamples  = 300
	sustainedShare = 6

	// A gap of stallGap between samples means that the node has stalled. The requests that have piled up are then
	// ignored for recoveryFactor times the gap, but at most for maxRecovery.
	stallGap       = 500 * time.Millisecond
	recoveryFactor = 5
	maxRecovery    = 15 * time.Second
)

// needFilter finds the highest demand that lasts, which describes the usual use. In a pool with room, each request
// that arrives during a stall takes a connection, so the highest sample would measure the stall.
type needFilter struct {
	window []level // the latest samples, as a ring
	taken  int     // samples so far
	peak   level
	above  int // the samples in the window that exceed the peak

	lastAt, recoveredAt time.Time
}

// level is the demand at one time.
type level struct {
	Demand
	at time.Time
}

func higher(a, b level) level {
	if b.Total() > a.Total() {
		return b
	}
	return a
}

func (f *needFilter) add(l level) {
	if f.recovering(l.at) {
		return
	}
	if last := (f.taken + windowSamples - 1) % windowSamples; f.taken > 0 && l.at.Sub(f.window[last].at) < SampleInterval/2 {
		previous := f.window[last]
		f.replace(last, level{higher(previous, l).Demand, previous.at}) // a report takes an extra sample
		return
	}
	if f.taken < windowSamples {
		f.window = append(f.window, level{})
	}
	f.replace(f.taken%windowSamples, l)
	f.taken++
	if f.taken >= windowSamples && f.above*sustainedShare >= windowSamples {
		f.raisePeak()
	}
}

// replace overwrites one sample of the window.
func (f *needFilter) replace(index int, l level) {
	if f.exceedsPeak(f.window[index]) {
		f.above--
	}
	if f.exceedsPeak(l) {
		f.above++
	}
	f.window[index] = l
}

func (f *needFilter) exceedsPeak(l level) bool { return l.Total() > f.peak.Total() }

// raisePeak makes the sustained level the peak. It sorts the window, so it runs only when that level is known to be higher.
func (f *needFilter) raisePeak() {
	f.peak = f.sustained()
	f.above = 0
	for _, l := range f.window {
		if f.exceedsPeak(l) {
			f.above++
		}
	}
}

// recovering reports whether a sample at the given time follows a stall. A further stall does not extend that period,
// so a node that keeps stalling is still measured.
func (f *needFilter) recovering(at time.Time) bool {
	gap := at.Sub(f.lastAt)
	if f.taken > 0 && gap >= stallGap && f.lastAt.After(f.recoveredAt) {
		f.recoveredAt = at.Add(min(recoveryFactor*gap, maxRecovery))
	}
	f.lastAt = at
	return at.Before(f.recoveredAt)
}

// sustained returns the highest level that the window has sustained.
func (f *needFilter) sustained() level {
	if len(f.window) == 0 {
		return level{}
	}
	levels := slices.Clone(f.window)
	slices.SortStableFunc(levels, func(a, b level) int { return cmp.Compare(b.Total(), a.Total()) })
	return levels[(len(levels)-1)/sustainedShare]
}

// need returns the peak. Until the window is full, that can also fall.
func (f *needFilter) need() level { return higher(f.peak, f.sustained()) }
