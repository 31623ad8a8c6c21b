package history

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

func using(u Use, members int) Sample {
	return Sample{Mode: Pooled, Members: members, Limit: 200, InUse: u, HasUse: true}
}

func draw(now time.Time, days ...*Day) []Point {
	var all []Series
	for _, d := range days {
		s := d.Series(1, 0)
		s.Use = d.Use(0)
		all = append(all, s)
	}
	var chart Chart
	Merge(all, now).Draw(&chart)
	return chart.Points
}

func expectUse(t *testing.T, p Point, want Use, isEstimated bool) {
	t.Helper()
	if p.InUse == nil || *p.InUse != want || p.IsEstimated != isEstimated {
		t.Errorf("%+v has the use %+v, want %+v", p, p.InUse, want)
	}
}

func TestChartHasTheExactBusiestMomentForADay(t *testing.T) {
	var d Day
	quiet, wave := using(Use{Pins: 151, Own: 1}, 1), using(Use{Pins: 151, Running: 48, Own: 1}, 1)
	wave.LongestWait = 120 * time.Second
	end := record(&d, record(&d, record(&d, dawn, 3*time.Second, quiet), time.Second, wave), 16*time.Second, quiet)
	for _, now := range []time.Time{end.Add(-time.Second), record(&d, dawn.Add(23*time.Hour), time.Minute, quiet)} {
		p := draw(now, &d)[0]
		expectUse(t, p, wave.InUse, false)
		if p.LongestWait != 120 || p.Limit != 200 || p.MeanInUse > 160 {
			t.Errorf("%+v", p)
		}
	}
}

func TestChartExceedsOnlyALoweredLimit(t *testing.T) {
	var first, second Day
	for i, d := range []*Day{&first, &second} { // each node has most of the pool for half of the first interval
		for half := range 2 {
			u := Use{Pins: 10, Own: 1}
			if half == i {
				u.Running = 170
			}
			record(d, dawn.Add(time.Duration(half)*Step/2), Step/2, using(u, 2))
		}
		record(d, dawn.Add(Step), Step, using(Use{Pins: 110}, 2))
	}
	points := draw(dawn.Add(2*Step-time.Second), &first, &second)
	expectUse(t, points[0], Use{Pins: 20, Running: 178, Own: 2}, false)
	expectUse(t, points[1], Use{Pins: 220}, false)
	if mean := points[1].MeanInUse; mean != 220 {
		t.Errorf("the mean is %v", mean)
	}
}

func TestUpgradeKeepsTheUse(t *testing.T) {
	var old, next Day
	now := record(&old, dawn, time.Minute, using(Use{Pins: 7}, 1))
	now = record(&old, now, Step, using(Use{Pins: 4}, 1))
	next.Inherit(viaJSON[Inheritance](t, old.Bequeath("old")))
	record(&next, now.Add(-Step), Step, using(Use{Running: 3}, 1))
	for range 3 {
		record(&old, now, Step, using(Use{Pins: 4}, 1))
		now = record(&next, now, Step, using(Use{Running: 3}, 1))
		next.Absorb("old", viaJSON[Series](t, old.Own()))
	}
	points := draw(now.Add(-time.Second), &next)
	expectUse(t, points[5], Use{Pins: 7}, false)
	for _, p := range points[6:9] {
		expectUse(t, p, Use{Pins: 4, Running: 3}, false)
	}
}

func viaJSON[T any](t *testing.T, from any) (to T) {
	t.Helper()
	text, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(text, &to)
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

func readFixture(t *testing.T, name string) json.RawMessage {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name + "-0.20.0.json")
	if err != nil {
		t.Fatal(err)
	}
	return bytes.TrimSpace(text)
}

// recordAsInFixtures records 7 pins, and in the seventh interval a wave that fills the pool.
func recordAsInFixtures(d *Day) time.Time {
	quiet := pinned(7, 1)
	quiet.InUse, quiet.HasUse = Use{Pins: 7}, true
	wave := quiet
	wave.Running, wave.Waiting = 193, 40
	wave.Wait, wave.AtLimit = 3*time.Second, true
	return record(d, record(d, record(d, dawn, time.Minute, quiet), Step, wave), time.Minute, quiet)
}

func TestChartEstimatesTheUseOfRelease20(t *testing.T) {
	var inheriting, absorbing Day
	inheriting.Inherit(viaJSON[Inheritance](t, readFixture(t, "legacy")))
	absorbing.Absorb("first", viaJSON[map[string]Series](t, readFixture(t, "own"))["b1"])
	now := dawn.Add(2 * time.Minute)
	var peer Chart
	Merge([]Series{viaJSON[Inheritance](t, readFixture(t, "legacy")).Series}, now).Draw(&peer)
	for _, d := range []*Day{&inheriting, &absorbing} {
		record(d, now, time.Second, using(Use{}, 1))
	}
	for _, points := range [][]Point{draw(now, &inheriting), draw(now, &absorbing), peer.Points} {
		expectUse(t, points[5], Use{Pins: 7}, true)
		expectUse(t, points[6], Use{Pins: 7, Running: 193}, true)
		if points[6].LongestWait != 3 {
			t.Errorf("%+v", points[6])
		}
	}
}

// Release 0.20.0 ignores unknown fields.
func TestRelease20GetsItsOwnFormatBesideTheUse(t *testing.T) {
	var d Day
	recordAsInFixtures(&d)
	legacy, own := d.Bequeath("first"), d.Own()
	legacy.Series.Use, own.Use = UseSeries{}, UseSeries{}
	for name, sent := range map[string]any{"legacy": legacy, "own": map[string]Series{"b1": own}} {
		if got := viaJSON[json.RawMessage](t, sent); !bytes.Equal(got, readFixture(t, name)) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestUseSeriesKeepsItsLatestIntervals(t *testing.T) {
	const keep = 12
	r := rand.New(rand.NewPCG(1, 1))
	var s UseSeries
	want, latest := map[int64]int{}, int64(100)
	for range 2000 {
		index := latest + r.Int64N(20) - 15 + keep*r.Int64N(30)/29*2
		latest = max(latest, index)
		s.add(index, usePeriod{isRecorded: true, busiest: Use{Pins: 1}}, keep)
		if index >= s.end()-keep {
			want[index]++
		}
		for i := s.end() - keep; i <= s.end(); i++ {
			if got := s.at(i).busiest.Pins; got != want[i] || cap(s.Periods) > keep*useSize {
				t.Fatalf("interval %d has %d pins instead of %d, in %d bytes", i, got, want[i], cap(s.Periods))
			}
		}
	}
}

func TestUseOfADayIsBounded(t *testing.T) {
	var d Day
	for hour := range 60 {
		record(&d, dawn.Add(time.Duration(hour)*time.Hour), time.Minute, using(Use{Pins: 1}, 1))
	}
	if size := cap(d.use.Periods); size > 175e3 {
		t.Errorf("a day takes %d bytes", size)
	}
}

func FuzzUseSeries(f *testing.F) {
	var d Day
	end := recordAsInFixtures(&d)
	s := d.Series(1, 0)
	f.Add(s.First, d.Use(0).Periods)
	f.Add(int64(-1<<63), bytes.Repeat([]byte{255}, 3*useSize-1))
	f.Add(int64(1<<63-1), bytes.Repeat([]byte{255}, 3*useSize))
	f.Fuzz(func(t *testing.T, first int64, periods []byte) {
		s.Use = UseSeries{first, periods}
		var next Day
		next.Absorb("other", s)
		var chart Chart
		Merge([]Series{s}, end).Draw(&chart)
		if chart.Points[0].InUse == nil || len(next.use.Periods) != len(s.Cells)/cellSize*useSize {
			t.Errorf("%+v, and %d bytes are kept", chart.Points[0], len(next.use.Periods))
		}
	})
}
