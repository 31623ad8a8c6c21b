package readiness

import (
	"testing"
	"time"
)

func TestPeakIsTheSustainedDemand(t *testing.T) {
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
		periods     []period
		least, most int // running requests at the peak
	}{
		"steady":               {[]period{{60 * s, 10}}, 10, 10},
		"short measurement":    {[]period{{2 * s, 10}}, 10, 10},
		"busy period":          {[]period{{60 * s, 2}, {6 * s, 50}, {600 * s, 2}}, 50, 50},
		"stall of the server":  {[]period{{60 * s, 10}, {s, 400}, {60 * s, 10}}, 10, 15},
		"stall at the start":   {[]period{{s, 400}, {60 * s, 10}}, 10, 15},
		"stall of the node":    {[]period{{60 * s, 10}, {3 * s, -1}, {8 * s, 1000}, {60 * s, 10}}, 10, 10},
		"frequent bursts":      {bursts(20, period{s, 40}, period{4 * s, 0}), 40, 40},
		"rare, heavy bursts":   {bursts(20, period{2 * s, 600}, period{58 * s, 0}), 20, 40},
		"the node stalls ever": {bursts(100, period{s, -1}, period{s, 30}), 30, 30},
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
		if d := u.PeakParts; d.Running < tc.least || d.Running > tc.most || d != (Demand{Running: d.Running, Edits: 25, Pins: 2, Other: 1}) || u.Peak != d.Total() || u.Burst != highest+28 {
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
