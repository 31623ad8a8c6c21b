package readiness

import (
	"testing"
	"time"
)

// A wave of 40 requests of 3 seconds adds 12 connections to the average, however often the node takes samples.
func TestBusiestAverageMeasuresWork(t *testing.T) {
	for name, tc := range map[string]struct {
		interval time.Duration // between the samples of the wave
		waiting  int
	}{
		"regular samples":  {SampleInterval, 0},
		"waiting requests": {SampleInterval, 400},
		"missed samples":   {time.Second, 0},
		"extra samples":    {SampleInterval / 10, 0},
	} {
		var m Meter
		at := time.Unix(1000, 0)
		record := func(length, interval time.Duration, running, waiting int) {
			end := at.Add(length)
			for ; end.Sub(at) >= SampleInterval; at = at.Add(interval) {
				m.Record(Sample{At: at, Demand: Demand{Edits: 25, Running: running + waiting}, Waiting: waiting})
			}
			at = end
		}
		record(time.Minute, SampleInterval, 0, 0)
		record(3*time.Second, tc.interval, 40, tc.waiting)
		record(48*time.Hour, 24*time.Hour, 0, 0)
		if u := m.Use(); u.BusiestAverage != 37 {
			t.Errorf("%s: %+v", name, u)
		}
	}
}
