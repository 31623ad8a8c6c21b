package history

import (
	"encoding/json"
	"runtime"
	"slices"
	"testing"
	"time"
)

// record adds the same sample to d for a period, and returns the period's end.
func record(d *Day, from time.Time, length time.Duration, s Sample) time.Time {
	for client := range s.Edits + s.Pins + s.Running {
		s.Turns = append(s.Turns, Turn{Client: uint32(client)})
	}
	for s.At = from; s.At.Before(from.Add(length)); s.At = s.At.Add(time.Second) {
		d.Record(&s)
	}
	return s.At
}

func pinned(pins, members int) Sample {
	return Sample{Mode: Pooled, Members: members, Limit: 200, Pins: pins}
}

func wave(programs, repeats int, length time.Duration) (all [][]job) {
	for range programs {
		all = append(all, slices.Repeat([]job{{at: 25 * time.Second, length: length}}, repeats))
	}
	return all
}

func TestLowestLimitOfWaves(t *testing.T) {
	for name, tc := range map[string]struct {
		programs  [][]job
		low, high int
	}{
		"one query each":  {wave(100, 1, time.Second), 10, 11},
		"repeated":        {wave(40, 8, time.Second), 4, 5},
		"slow queries":    {wave(20, 1, 30*time.Second), 20, 20},
		"just over 10 s":  {wave(20, 1, 10500*ms), 20, 20},
		"a standing line": {wave(10, 800, time.Second), 2, 10},
	} {
		for offset := range 10 { // a wave may straddle two intervals
			days, end := measure(tc.programs, 1, dawn.Add(time.Duration(offset)*950*ms))
			if limit := merge(days, 1, end).LowestLimit(Pooled, Pool{Nodes: 1}, safeWait); limit < tc.low || limit > tc.high {
				t.Errorf("%s, offset %d: the limit is %d, want %d to %d", name, offset, limit, tc.low, tc.high)
			}
		}
	}
}

// The report may follow a wave so closely that no sample has seen its end.
func TestWaveInProgressCountsWithItsLength(t *testing.T) {
	for offset := range 10 {
		var d Day
		s := Sample{At: dawn.Add(time.Duration(offset) * time.Second), Mode: Pooled, Limit: 200, Running: 90}
		for client := range s.Running {
			s.Turns = append(s.Turns, Turn{Client: uint32(client)})
		}
		for range 2 * second {
			s.At = s.At.Add(tickLength)
			d.Record(&s)
		}
		if p := merge([]*Day{&d}, 1, s.At).Predict(Pooled, Pool{Limit: 24, Nodes: 1}); p.Length < 7500*ms || p.Length > 7800*ms {
			t.Errorf("offset %d: %+v", offset, p)
		}
	}
}

// Both loads have the same turns and the same use, so a prediction must suit the one that needs more connections.
func TestProgramsOnTimersQueueTheirLongestTurnsTogether(t *testing.T) {
	const period = 4 * time.Second
	lengths := []time.Duration{1500 * ms, 1500 * ms, 2000 * ms, 200 * ms}
	onTimers, pausing := make([][]job, 100), make([][]job, 100)
	for i := range onTimers {
		for n := range 16 {
			first, own := time.Duration(i)*40*ms, lengths[(i+n)%len(lengths)]
			onTimers[i] = append(onTimers[i], job{at: first + time.Duration(n)*period, length: lengths[n%len(lengths)]})
			pausing[i] = append(pausing[i], job{at: first, pause: period - own, length: own})
		}
	}
	days, end := measure(onTimers, 1, dawn)
	limit := merge(days, 1, end).LowestLimit(Pooled, Pool{Nodes: 1}, safeWait)
	lowest, lowestPausing := lowestServing(onTimers, len(onTimers)), lowestServing(pausing, len(pausing))
	if limit < lowest || 4*limit > 5*lowest || 4*lowest <= 5*lowestPausing {
		t.Errorf("the limit is %d; %d serve with timers, and %d with pauses", limit, lowest, lowestPausing)
	}
}

func TestPredictionNamesTheWaitAndItsTime(t *testing.T) {
	days, end := measure(wave(100, 1, time.Second), 2, dawn)
	timeline := merge(days, 1, end)
	if p := timeline.Predict(Pooled, Pool{Limit: 22, Nodes: 2, Withheld: 2}); p.Length != 6200*ms || !p.At.Equal(dawn.Add(2*Step)) {
		t.Errorf("with 20 connections for requests: %+v", p)
	}
	if p := timeline.Predict(Pooled, Pool{Limit: 100, Nodes: 1}); p.Wait != (Wait{}) {
		t.Errorf("with a connection for each program: %+v", p)
	}
	if held := timeline.Coverage(Pooled).Held; held != 0 {
		t.Errorf("the wave counts as %d held connections", held)
	}
}

// A node gets an equal share while the others want theirs, and otherwise what they leave.
func TestBusiestNodeSetsTheLimit(t *testing.T) {
	for name, tc := range map[string]struct{ elsewhere, limit int }{"even": {60, 14}, "uneven": {30, 12}, "alone": {0, 7}} {
		var programs [][]job
		for i, jobs := range wave(60, 8, time.Second) {
			programs = append(programs, jobs, nil)
			if i < tc.elsewhere {
				programs[2*i+1] = jobs
			}
		}
		days, end := measure(programs, 2, dawn)
		if limit := merge(days, 1, end).LowestLimit(Pooled, Pool{Nodes: 2}, safeWait); limit != tc.limit {
			t.Errorf("%s: the limit is %d, want %d", name, limit, tc.limit)
		}
	}
}

func TestNodesAreAddedAtTheSameTime(t *testing.T) {
	var a, b Day
	record(&a, record(&a, dawn, time.Minute, pinned(20, 2)), time.Minute, pinned(1, 2))
	end := record(&b, record(&b, dawn.Add(time.Hour), time.Minute, pinned(1, 2)), time.Minute, pinned(20, 2)) // its clock is fast
	c := Merge([]Series{a.Series(1, 0), b.Series(1, -time.Hour)}, end.Add(-time.Hour)).Coverage(Pooled)
	if c.Held != 21 || c.Incomplete != 0 || c.Measured != 2*time.Minute {
		t.Errorf("%+v", c)
	}
}

func TestRestartedNodeLeavesTheDayIncomplete(t *testing.T) {
	var old, restarted, added Day
	noon := record(&old, dawn, 2*time.Minute, pinned(5, 2))
	end := record(&old, noon, time.Minute, pinned(5, 2))
	record(&restarted, noon, time.Minute, pinned(5, 2))
	if c := merge([]*Day{&old, &restarted}, 1, end).Coverage(Pooled); c.Incomplete != 2*time.Minute || !c.IncompleteUntil.Equal(noon) {
		t.Errorf("after a restart: %+v", c)
	}
	old = Day{}
	record(&old, record(&old, dawn, 2*time.Minute, pinned(5, 1)), time.Minute, pinned(5, 2))
	record(&added, noon, time.Minute, pinned(5, 2))
	if c := merge([]*Day{&old, &added}, 1, end).Coverage(Pooled); c.Incomplete != 0 {
		t.Errorf("after adding a node: %+v", c)
	}
}

func TestRestartSoonAfterTheStartLeavesTheDayIncomplete(t *testing.T) {
	for name, tc := range map[string]struct {
		first, second time.Duration // when each node's history begins
		members       int           // as the first node sees them until the second begins
		isReset       bool          // the second node has not restarted
		isIncomplete  bool
	}{
		"restarted a moment later":     {time.Second, 3 * time.Second, 2, false, true},
		"restarted within an interval": {time.Second, 8 * time.Second, 2, false, true},
		"restarted in the next one":    {time.Second, 12 * time.Second, 2, false, true},
		"restarted within a long step": {time.Second, 35 * time.Second, 2, false, true},
		"reset a moment later":         {9 * time.Second, 11 * time.Second, 2, true, false},
		"reset much later":             {time.Second, 8 * time.Second, 2, true, true},
		"added a moment later":         {time.Second, 3 * time.Second, 1, false, false},
		"added":                        {time.Second, 12 * time.Second, 1, false, false},
	} {
		var a, b, upgraded Day
		record(&a, dawn.Add(-time.Minute), time.Minute, pinned(5, 2))
		a.Reset()
		if tc.isReset {
			b.Reset()
		}
		both := record(&a, dawn.Add(tc.first), tc.second-tc.first, pinned(5, tc.members))
		record(&b, both, time.Hour, pinned(5, 2))
		later := record(&a, both, time.Hour, pinned(5, 2))
		upgraded.Inherit(a.Bequeath("a"))
		record(&b, later, time.Minute, pinned(5, 2))
		end := record(&upgraded, later, time.Minute, pinned(5, 2))
		for _, steps := range []int{1, 32} {
			if c := merge([]*Day{&upgraded, &b}, steps, end).Coverage(Pooled); (c.Incomplete > 0) != tc.isIncomplete {
				t.Errorf("%s, steps of %d: %+v", name, steps, c)
			}
		}
	}
}

func TestObserveModeDoesNotDistortTheDay(t *testing.T) {
	var d Day
	observed := pinned(150, 1)
	observed.Mode = Observed
	end := record(&d, record(&d, record(&d, dawn, time.Minute, pinned(30, 1)), 65*time.Second, observed), time.Minute, pinned(30, 1))
	for _, steps := range []int{1, 4} {
		timeline := merge([]*Day{&d}, steps, end)
		if limit := timeline.LowestLimit(Pooled, Pool{Nodes: 1}, safeWait); timeline.Coverage(Pooled).Held != 30 || limit != 30 {
			t.Errorf("steps of %d: limit %d, %+v", steps, limit, timeline.Coverage(Pooled))
		}
	}
	var chart Chart
	merge([]*Day{&d}, 1, end).Draw(&chart)
	if p := chart.Points; p[5].Pins != 30 || p[5].State != StateMeasured || p[6] != (Point{Time: dawn.Add(time.Minute), State: StateObserved}) {
		t.Errorf("%+v", p)
	}
}

func TestCappedMeasurement(t *testing.T) {
	var d Day
	full := Sample{Mode: Pooled, Members: 1, Limit: 20, Pins: 10, Running: 10, Waiting: 30, Wait: 3 * time.Second, AtLimit: true}
	timeline := merge([]*Day{&d}, 1, record(&d, dawn, time.Minute, full))
	if p := timeline.Predict(Pooled, Pool{Limit: 20, Nodes: 1}); p.Length != full.Wait || p.IsUnderstated || p.Suffered.Length != full.Wait || p.CappedBy != 20 {
		t.Errorf("at the same limit: %+v", p)
	}
	if p := timeline.Predict(Pooled, Pool{Limit: 19, Nodes: 1}); !p.IsUnderstated {
		t.Errorf("at a lower limit: %+v", p)
	}
	for safe, want := range map[time.Duration]int{safeWait: 20, time.Second: 0} {
		if limit := timeline.LowestLimit(Pooled, Pool{Nodes: 1}, safe); limit != want {
			t.Errorf("the lowest limit for %v is %d, want %d", safe, limit, want)
		}
	}
}

func TestDayForgetsAfter24Hours(t *testing.T) {
	var d Day
	record(&d, dawn, time.Minute, pinned(40, 1))
	end := record(&d, dawn.Add(23*time.Hour), time.Minute, pinned(7, 1))
	var chart Chart
	merge([]*Day{&d}, 1, end).Draw(&chart)
	if p := chart.Points; len(p) > maxPoints || p[0].Pins != 40 || p[1].State != StateNone || p[len(p)-1].Pins != 7 {
		t.Errorf("%+v", chart)
	}
	end = record(&d, dawn.Add(25*time.Hour), time.Minute, pinned(7, 1))
	if c := merge([]*Day{&d}, 1, end).Coverage(Pooled); c.Pins != 7 || c.Measured != 2*time.Minute {
		t.Errorf("%+v", c)
	}
	d.Reset()
	if c := merge([]*Day{&d}, 1, end).Coverage(Pooled); c.Measured != 0 {
		t.Errorf("after a reset: %+v", c)
	}
}

// Each process keeps some pins, and the day counts every one of them once.
func TestUpgradesKeepTheDay(t *testing.T) {
	var first, second, third Day
	pass := func(from *Day, name string, to *Day) {
		var l Inheritance
		text, err := json.Marshal(from.Bequeath(name))
		if err == nil {
			err = json.Unmarshal(text, &l)
		}
		if err != nil {
			t.Fatal(err)
		}
		to.Inherit(l)
	}
	now := record(&first, dawn, time.Minute, pinned(7, 1))
	pass(&first, "first", &second)
	for range 6 {
		record(&first, now, Step, pinned(4, 1))
		now = record(&second, now, Step, pinned(3, 1))
		second.Absorb("first", first.Own())
	}
	pass(&second, "second", &third)
	for range 6 {
		record(&first, now, Step, pinned(4, 1))
		record(&second, now, Step, pinned(2, 1))
		now = record(&third, now, Step, pinned(1, 1))
		second.Absorb("first", first.Own())
		third.Absorb("first", first.Own())
		third.Absorb("second", second.Own())
	}
	var chart Chart
	merge([]*Day{&third}, 1, now.Add(-2*Step)).Draw(&chart)
	if len(chart.Points) != 17 || slices.ContainsFunc(chart.Points, func(p Point) bool { return p.Pins != 7 || p.State != StateMeasured }) {
		t.Errorf("%+v", chart.Points)
	}
}

func TestMoreClientsThanTheTrackerHolds(t *testing.T) {
	programs := wave(3*maxClients, 2, 300*ms)
	days, end := measure(programs, 1, dawn)
	limit := merge(days, 1, end).LowestLimit(Pooled, Pool{Nodes: 1}, safeWait)
	if _, wait := simulate(programs, limit); wait > safeWait || len(days[0].turns.clients) > maxClients {
		t.Errorf("the wait at %d is %v, with %d clients tracked", limit, wait, len(days[0].turns.clients))
	}
}

func heapBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestMemoryOf120Buckets(t *testing.T) {
	before := heapBytes()
	days := make([]Day, 120)
	for i := range days {
		s := Sample{At: dawn, Mode: Pooled, Running: 50, Turns: make([]Turn, 50)}
		for n := range 600 {
			for j := range s.Turns { // 2,500 programs take turns, and repeat
				s.Turns[j] = Turn{uint32((n/2*50 + j) % 2500), uint32(n)}
			}
			s.At = s.At.Add(tickLength)
			if n > 500 {
				s.At = s.At.Add(15 * time.Minute) // so that the samples span the whole day
			}
			days[i].Record(&s)
		}
	}
	used := heapBytes() - before
	t.Logf("%.1f MB", float64(used)/1e6)
	if used > 20e6 || days[0].Len() != int(dayIntervals) {
		t.Errorf("%d intervals take %d bytes", days[0].Len(), used)
	}
}

func FuzzSeries(f *testing.F) {
	var d Day
	end := record(&d, dawn, time.Minute, pinned(7, 1))
	s := d.Series(1, 0)
	f.Add(s.First, s.Steps, s.Cells)
	f.Add(s.First, 3, s.Cells[1:])
	f.Add(int64(-1), 0, slices.Repeat([]byte{255}, cellSize))
	f.Add(s.First, 2, slices.Repeat([]byte{253}, 3*cellSize))
	f.Fuzz(func(t *testing.T, first int64, steps int, cells []byte) {
		s := Series{First: first, Steps: steps, Cells: cells}
		var d Day
		d.Absorb("other", s)
		timeline := Merge([]Series{s, d.Series(1, 0)}, end)
		timeline.Draw(new(Chart))
		if limit := timeline.LowestLimit(Pooled, Pool{Nodes: 1}, safeWait); limit < 0 {
			t.Errorf("the limit is %d", limit)
		}
	})
}
