package readiness

import (
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestOverheadGrowsWithTheTimeHeld(t *testing.T) {
	const trip = 10 * time.Millisecond
	for name, tc := range map[string]struct {
		cost          Cost
		queries       int
		think         time.Duration // think time inside a transaction
		alone, shared float64
	}{
		"query":       {Cost{Checkout: true}, 0, 0, 0, 4},
		"options":     {Cost{Checkout: true, Setup: true}, 0, 0, 4, 4},
		"insert":      {Cost{Checkout: true}, 1, 0, 4, 8},
		"transaction": {Cost{Checkout: true, Setup: true}, 0, 9 * trip, 0.4, 0.4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Recorder
			r.Connect(Login{}).Set(Pinned, tempTable) // a pinned client adds no overhead
			clients := []*Client{r.Connect(Login{}), r.Connect(Login{}), r.Connect(Login{}), r.Connect(Login{})}
			for range 20 {
				for _, c := range clients {
					c.Request(true)
				}
				<-time.After(trip + tc.think)
				for _, c := range clients {
					tc.cost.Took = trip
					c.Answered(tc.cost)
					c.Queried(tc.queries)
					c.Set(Idle, nil)
				}
				<-time.After(time.Second)
			}
			s := r.Snapshot()
			var fleet Snapshot
			fleet.Add(s)
			fleet.Add(s)
			for _, pair := range [][2]float64{
				{s.Overhead.Connections(false), tc.alone}, {s.Overhead.Connections(true), tc.shared}, {fleet.Overhead.Connections(true), 2 * tc.shared},
			} {
				if math.Abs(pair[0]-pair[1]) > 0.001 {
					t.Errorf("%s: %.3f connections, want %.3f: %+v", name, pair[0], pair[1], s.Overhead)
				}
			}
		})
	}
}

func TestRoundTripFollowsTheLoadButNotSlowQueries(t *testing.T) {
	var r Recorder
	c := r.Connect(Login{})
	c.Answered(Cost{Took: time.Microsecond})
	for range 1000 {
		c.Answered(Cost{Took: 10 * time.Millisecond})
		c.Answered(Cost{Took: time.Minute})
	}
	if got := r.Snapshot().Overhead.RoundTrip; got < 9*time.Millisecond || got > 10*time.Millisecond {
		t.Error(got)
	}
}

func TestMeter(t *testing.T) {
	var m Meter
	start := time.Unix(1000, 0)
	m.Record(Sample{At: start, Requests: 500})
	m.Record(Sample{At: start, Requests: 510})
	if m.Use() != (Use{Since: start, Requests: 10, Peak: 1, PeakAt: start, PeakParts: Demand{Running: 1}, BusiestAverage: 1, Burst: 1, P99: 1}) {
		t.Errorf("requests between samples: %+v", m.Use())
	}
	stall := start.Add(time.Minute)
	m.Record(Sample{At: start, Demand: Demand{Running: 6}, Requests: 1500})
	m.Record(Sample{At: stall, Demand: Demand{Running: 90}, Requests: 1502})
	if m.Use() != (Use{Since: start, Requests: 1002, Peak: 6, PeakAt: start, PeakParts: Demand{Running: 6}, BusiestAverage: 7, Burst: 90, P99: 6}) {
		t.Errorf("after a stall: %+v", m.Use())
	}
	m.Reset()
	m.Record(Sample{At: stall, Demand: Demand{Pins: 2}, Requests: 1600})
	if m.Use() != (Use{Since: stall, Peak: 2, PeakAt: stall, PeakParts: Demand{Pins: 2}, BusiestAverage: 1, Burst: 2}) {
		t.Errorf("after a reset: %+v", m.Use())
	}
}
