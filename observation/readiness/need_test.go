package readiness

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestPeakAndBusiestAverage(t *testing.T) {
	type period struct {
		length  time.Duration
		running int // -1: the node has stalled, and takes no samples
	}
	const s = time.Second
	bursts := func(n int, burst, pause period) (all []period) {
		for range n {
			all = append(all, burst, pause)
		}
		return all
	}
	for name, tc := range map[string]struct {
		periods []period
		peak    int // running requests at the peak
		average int // including the 28 connections of idle clients
	}{
		"steady":               {[]period{{60 * s, 10}}, 10, 38},
		"short measurement":    {[]period{{2 * s, 10}}, 10, 8},
		"busy period":          {[]period{{60 * s, 2}, {6 * s, 50}, {600 * s, 2}}, 50, 59},
		"stall of the server":  {[]period{{60 * s, 10}, {s, 400}, {60 * s, 10}}, 10, 77},
		"stall at the start":   {[]period{{s, 400}, {60 * s, 10}}, 10, 77},
		"stall of the node":    {[]period{{60 * s, 10}, {3 * s, -1}, {8 * s, 1000}, {60 * s, 10}}, 10, 830},
		"frequent bursts":      {bursts(20, period{s, 40}, period{4 * s, 0}), 40, 36},
		"rare, heavy bursts":   {bursts(20, period{2 * s, 600}, period{58 * s, 0}), 0, 148},
		"the node stalls ever": {bursts(100, period{s, -1}, period{s, 30}), 30, 58},
	} {
		var m Meter
		at, highest := time.Unix(1000, 0), 0
		for _, p := range tc.periods {
			highest = max(highest, p.running)
			for range p.length / SampleInterval {
				at = at.Add(SampleInterval)
				if p.running >= 0 {
					m.Record(Sample{At: at, Demand: Demand{Running: p.running, Edits: 25, Pins: 2, Other: 1}})
				}
			}
		}
		u := m.Use()
		if d := u.PeakParts; d != (Demand{Running: tc.peak, Edits: 25, Pins: 2, Other: 1}) || u.Peak != d.Total() || u.BusiestAverage != tc.average || u.Burst != highest+28 {
			t.Errorf("%s: %+v", name, u)
		}
	}
}

func TestMeterCountsTransactionsSinceItsFirstSample(t *testing.T) {
	var m Meter
	for _, released := range []int64{100, 130, 0, 5} { // a restarted bucket counts from 0
		m.Record(Sample{At: time.Unix(100, 0), Released: released, Inspected: 7})
	}
	if u := m.Use(); u.Released != 35 || u.Inspected != 0 {
		t.Errorf("%+v", u)
	}
}

func BenchmarkMeter(b *testing.B) {
	for name, running := range map[string]func(sample int) int{
		"idle":    func(int) int { return 0 },
		"varying": func(sample int) int { return sample * 7 % 40 },
	} {
		b.Run(name, func(b *testing.B) {
			var m Meter
			at := time.Unix(1000, 0)
			for i := 0; b.Loop(); i++ {
				at = at.Add(SampleInterval)
				m.Record(Sample{At: at, Demand: Demand{Running: running(i)}})
			}
		})
	}
}

func TestPeakEqualsThatOfAScanAtEverySample(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var f needFilter
	at, want := time.Unix(1000, 0), 0
	for i := range 5 * windowSamples {
		at = at.Add(SampleInterval)
		f.add(level{Demand{Running: random.IntN(10 + i/20)}, at})
		if f.taken >= windowSamples {
			want = max(want, f.sustained().Total())
		}
		if f.peak.Total() != want || f.taken >= windowSamples && f.above*sustainedShare >= windowSamples {
			t.Fatalf("sample %d: peak %d with %d samples above it, want %d", i, f.peak.Total(), f.above, want)
		}
		if i%7 == 0 { // a report
			f.add(level{Demand{Running: random.IntN(10 + i/20)}, at})
		}
	}
}
