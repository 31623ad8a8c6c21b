package report

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/observation/history"
)

// recordDay returns the history of a node whose clients hold pins and run a wave of queries every hour, until now.
func recordDay(length time.Duration, change func(*history.Sample)) *history.Day {
	const pins, wave = 10, 20
	var d history.Day
	var turns []history.Turn
	for client := range pins + wave {
		turns = append(turns, history.Turn{Client: uint32(client)})
	}
	for at := now.Add(-length); !at.After(now); {
		s, step := history.Sample{At: at, Mode: history.Pooled, Members: 3, Limit: 200, Pins: pins, Turns: turns[:pins]}, 5*time.Second
		if at.Minute() == 30 && at.Second() < 10 {
			step = 100 * time.Millisecond
			if at.Second() < 2 {
				s.Running, s.Turns = wave, turns
			}
		}
		if change != nil {
			change(&s)
		}
		d.Record(&s)
		at = at.Add(step)
	}
	return &d
}

func fleetOf(days ...*history.Day) (parts []Part) {
	for i, d := range days {
		h := BucketHistory{ID: "b1", IsPooled: true, Inspects: true, Series: d.Series(1, 0)}
		parts = append(parts, Part{Version: PartVersion, Node: fmt.Sprint("node-", i+1), History: &NodeHistory{Buckets: []BucketHistory{h}}})
	}
	return parts
}

func cappedAt(limit int, wait time.Duration) func(*history.Sample) {
	return func(s *history.Sample) {
		s.Limit = limit
		if s.Running > 0 {
			s.AtLimit, s.Wait = true, wait
		}
	}
}

func TestAnswersForALimit(t *testing.T) {
	thrice := func(d *history.Day) []Part { return fleetOf(d, d, d) }
	day, short := recordDay(history.Length, nil), recordDay(time.Hour, nil)
	withThird := func(p Part) []Part { return append(fleetOf(day, day), p) }
	observed := thrice(recordDay(time.Hour, func(s *history.Sample) { s.Mode = history.Observed }))
	observed[0].History.Buckets[0].IsPooled = false
	for name, tc := range map[string]struct {
		parts  []Part
		limit  int
		answer Answer
		texts  []string
	}{
		"enough": {thrice(day), 50, Enough, []string{
			"A limit of 50 is enough. A request would have waited up to 8.1 s at 2026-03-01 12:30:00 UTC",
			"Idle programs hold up to 30 connections, and the lowest limit that keeps waits within 10 s is 48.",
			"After losing one node: 33 connections remain", "the limit must be 71",
		}},
		"ample":      {thrice(day), 150, Enough, []string{"No request would have waited"}},
		"too low":    {thrice(day), 46, NotEnough, []string{"A limit of 46 is too low", "about 12.5 s"}},
		"all held":   {thrice(day), 30, NotEnough, []string{"too low"}},
		"short":      {thrice(short), 50, TooShort, []string{"too short", "--min-duration 1h0m10s", "provisional"}},
		"observed":   {observed, 50, NotPooled, []string{"Set pooling: transaction"}},
		"capped":     {thrice(recordDay(history.Length, cappedAt(60, 4*time.Second))), 50, Capped, []string{"waited up to 4 s at the limit of 60"}},
		"confirmed":  {thrice(recordDay(history.Length, cappedAt(45, 4*time.Second))), 45, Enough, []string{"up to 4 s"}},
		"suffered":   {thrice(recordDay(history.Length, cappedAt(45, 12*time.Second))), 45, NotEnough, []string{"a request waited 12 s", "Raise"}},
		"higher":     {thrice(recordDay(history.Length, cappedAt(45, 14*time.Second))), 90, Capped, []string{"Raise max_connections", "If the server had stalled"}},
		"restarted":  {fleetOf(day, day, short), 150, Incomplete, []string{"is incomplete", "until 2026-03-02 11:00:00 UTC"}},
		"left":       {fleetOf(day, day), 150, Incomplete, []string{"is incomplete"}},
		"silent":     {withThird(Part{Node: "node-3", Error: "unreachable"}), 150, Incomplete, []string{"node-3 (unreachable)"}},
		"no history": {withThird(Part{Version: PartVersion, Node: "node-3"}), 150, Incomplete, []string{"node-3 (it has sent no history)"}},
		"starting":   {withThird(Part{Node: "node-3", History: &NodeHistory{IsStandby: true}}), 150, Incomplete, []string{"node-3 (it is starting)"}},
		"upgraded":   {append(thrice(day), Part{Node: "node-3", History: &NodeHistory{IsStandby: true}}, fleetOf(day)[0]), 48, Enough, nil},
		"only local": {[]Part{{Node: "node-1", OmitsFleet: true, History: fleetOf(day)[0].History}}, 150, Incomplete, []string{"the other nodes"}},
		"no node":    {[]Part{{Node: "node-1", Error: "unreachable"}}, 150, Incomplete, []string{"No node has answered"}},
	} {
		r := BuildLimit(tc.parts, Question{tc.limit, SafeWait, MinDuration}, now)
		text := strings.Join(strings.Fields(r.TextFor(60)), " ")
		lacks := func(want string) bool { return !strings.Contains(text, want) }
		if r.Answer != tc.answer || slices.ContainsFunc(tc.texts, lacks) || lacks("enough") == (tc.answer == Enough) {
			t.Errorf("%s: the answer is %s, want %s with %q:\n%s", name, r.Answer, tc.answer, tc.texts, text)
		}
	}
}

// The other nodes count the lost one as alive for a single interval.
func TestBriefLossOfHistoryIsIncomplete(t *testing.T) {
	for name, tc := range map[string]struct{ length, joined time.Duration }{
		"soon after a reset":       {40 * time.Second, 40 * time.Second},
		"at the start of a day":    {MinDuration + time.Minute, MinDuration + time.Minute},
		"in the middle of the day": {history.Length, time.Hour},
	} {
		joined := now.Add(-tc.joined)
		restarted := joined.Add(3 * history.Step)
		other := recordDay(tc.length, func(s *history.Sample) {
			if s.At.Before(joined) || s.At.Sub(joined) >= history.Step && s.At.Before(restarted) {
				s.Members = 2
			}
		})
		parts := fleetOf(other, other, recordDay(now.Sub(restarted), nil))
		if r := BuildLimit(parts, Question{150, SafeWait, history.Step}, now); r.Answer != Incomplete {
			t.Errorf("%s: %s", name, r.Verdict)
		}
	}
}

func TestReportsAgreeAfterTheLimitWasRaised(t *testing.T) {
	day := recordDay(time.Hour, func(s *history.Sample) {
		s.Limit = 46
		if now.Sub(s.At) > time.Minute {
			cappedAt(45, 24*time.Second)(s)
		}
	})
	parts, o := fleetOf(day, day, day), measurement("b1")
	o.MaxConnections, o.Measured.Peak, o.Measured.P99 = 46, 30, 30
	for i := range parts {
		parts[i].Buckets = []Observation{o}
	}
	if text := unwrapped(Build(parts, now)); !strings.Contains(text, "keep max_connections 46") || !strings.Contains(text, "That wait was at a lower limit") {
		t.Error(text)
	}
	for _, limit := range []int{45, 46, 300} {
		r := BuildLimit(parts, Question{limit, SafeWait, time.Minute}, now)
		text := strings.Join(strings.Fields(r.TextFor(0)), " ")
		has := func(want string) bool { return strings.Contains(text, want) }
		if has("Raise") || has("current limit") || !has("since been raised to 46") || !has("The wait is unknown") {
			t.Error(text)
		}
		if has("as measured at the limit of 45") != (limit > 45) {
			t.Error(text)
		}
	}
}

func TestLosingANodeNeverShortensTheWait(t *testing.T) {
	day := recordDay(time.Hour, cappedAt(45, 6*time.Second))
	b := BuildLimit(fleetOf(day, day, day), Question{300, SafeWait, time.Minute}, now).Buckets[0]
	if b.LongestWait != 6 || b.NodeLoss.LongestWait != 6 {
		t.Errorf("the wait is %v, and after the loss %+v", b.LongestWait, b.NodeLoss)
	}
}

func TestLongStepsNeverRejectALimit(t *testing.T) {
	day := recordDay(history.Length, nil)
	parts := fleetOf(day, day, day)
	parts[0].History.Buckets[0].Series = day.Series(32, 0)
	for limit, want := range map[int]Answer{40: Uncertain, 100: Enough} {
		if r := BuildLimit(parts, Question{limit, SafeWait, MinDuration}, now); r.Answer != want || !strings.Contains(r.TextFor(0), "--bucket") {
			t.Error(r.TextFor(0))
		}
	}
}

func TestVerdictUsesTheDay(t *testing.T) {
	const figures = " Idle programs hold up to 30 connections, and the lowest limit that keeps waits within 10 s is "
	for want, tc := range map[string]struct {
		day            *history.Day
		limit, waiting int
	}{
		"Lower max_connections." + figures + "48.":                                      {recordDay(history.Length, nil), 200, 0},
		"Lower max_connections." + figures + "48. These figures cover less than a day.": {recordDay(time.Hour, nil), 200, 0},
		"Keep max_connections." + figures + "45.":                                       {recordDay(history.Length, cappedAt(45, 3*time.Second)), 45, 5},
		"Requests wait for connections.":                                                {recordDay(history.Length, cappedAt(45, 12*time.Second)), 45, 0},
	} {
		parts, o := fleetOf(tc.day, tc.day, tc.day), measurement("b1")
		o.MaxConnections, o.Waiting = tc.limit, tc.waiting
		o.Measured.Peak, o.Measured.P99 = 30, 30
		o.Programs.PeakPins = 10
		for i := range parts {
			parts[i].Buckets = []Observation{o}
		}
		if r := Build(parts, now); r.Verdict != want || strings.Contains(r.Text(), "Observe mode saw") {
			t.Errorf("want %q:\n%s", want, r.Text())
		}
	}
}

// BenchmarkLimitReport measures a report on a full day, without the network.
func BenchmarkLimitReport(b *testing.B) {
	for _, size := range []struct{ nodes, buckets int }{{1, 120}, {3, 120}, {16, 120}, {16, 1}} {
		day := recordDay(history.Length, func(s *history.Sample) { s.Members = size.nodes })
		encode := func() []byte {
			part, steps := Part{History: &NodeHistory{}}, history.StepsFor(size.buckets*day.Len(), size.nodes)
			for i := range size.buckets {
				part.History.Buckets = append(part.History.Buckets, BucketHistory{ID: fmt.Sprint("b", i), IsPooled: true, Series: day.Series(steps, 0)})
			}
			reply, err := json.Marshal(part)
			if err != nil {
				b.Fatal(err)
			}
			return reply
		}
		b.Run(fmt.Sprintf("%dx%d", size.nodes, size.buckets), func(b *testing.B) {
			for b.Loop() {
				reply, parts := encode(), make([]Part, size.nodes) // the nodes encode at the same time
				for i := range parts {
					if err := json.Unmarshal(reply, &parts[i]); err != nil {
						b.Fatal(err)
					}
					parts[i].Node = fmt.Sprint("node-", i)
				}
				r := BuildLimit(parts, Question{50, SafeWait, MinDuration}, now)
				b.ReportMetric(float64(len(reply)*size.nodes)/1e6, "MB/report")
				if r.Answer == Incomplete || r.TextFor(0) == "" {
					b.Fatal(r.Verdict)
				}
			}
		})
	}
}
