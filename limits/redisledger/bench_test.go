package redisledger

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/limits"
)

// fleet fills a ledger with sessions that all own slots in every bucket.
func fleet(b testing.TB, s *store, sessions, buckets int) limits.Epoch {
	b.Helper()
	e := s.Do(b, limits.Recover{Replid: s.replid, Tag: "t1", Config: "bench", Open: true}).Epoch
	declared := limits.Counts{}
	for i := range buckets {
		declared[bucketName(i)] = 4 * sessions
	}
	for i := range sessions {
		s.Do(b, limits.Join{Epoch: e, Session: sessionName(i), Config: "bench", Declared: declared})
	}
	version := s.Do(b, limits.Hello{}).Version
	for round := range 3 {
		for i := range sessions {
			op := limits.Sync{Epoch: e, Session: sessionName(i), Seq: uint64(round) + 1, Ack: version, Pins: benchPins}
			if round == 2 {
				op.Items = items(buckets, 3)
			}
			s.Do(b, op)
		}
	}
	return e
}

var benchPins = map[string]string{"node-0": "node-0#1f1f1f1f1f1f1f1f", "node-1": "node-1#2f2f2f2f2f2f2f2f", "node-2": "node-2#3f3f3f3f3f3f3f3f"}

func sessionName(i int) limits.Session {
	return limits.Session(fmt.Sprintf("node-%d#%016x/1", i, uint64(i+1)*0x9e3779b97f4a7c15))
}

func bucketName(i int) string { return fmt.Sprintf("bucket-%03d", i) }

func items(n, demand int) []limits.Item {
	out := make([]limits.Item, n)
	for i := range out {
		out[i] = limits.Item{Bucket: bucketName(i), Demand: demand, Fixed: 1, Age: 12, Patience: 1000}
	}
	return out
}

// reportRedisTime reports the time that Redis itself measures for the scripts, and for the INFO
// command that each script calls.
func reportRedisTime(b *testing.B, s *store) {
	b.Helper()
	text, err := s.client.Info(b.Context(), "commandstats").Result()
	if err != nil {
		b.Fatal(err)
	}
	for line := range strings.Lines(text) {
		for _, c := range []string{"evalsha", "info"} {
			if rest, ok := strings.CutPrefix(line, "cmdstat_"+c+":"); ok {
				var calls, total int
				var each float64
				if _, err := fmt.Sscanf(rest, "calls=%d,usec=%d,usec_per_call=%f", &calls, &total, &each); err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(each, c+"-us/op")
			}
		}
	}
}

// benchmark measures Syncs that carry some of the buckets, sent by each session in turn with constantly
// changing demand. In the tight case, the total demand exceeds the limit.
func benchmark(b *testing.B, carried, buckets int) {
	s := startInstalled(b)
	for _, sessions := range []int{3, 16, 100} {
		for _, tight := range []bool{false, true} {
			b.Run(fmt.Sprintf("sessions=%d/tight=%v", sessions, tight), func(b *testing.B) {
				st := s.open(b, b.Name())
				e := fleet(b, st, sessions, buckets)
				version := st.Do(b, limits.Hello{}).Version
				demand := 2
				if tight {
					demand = 8
				}
				if err := s.client.Do(b.Context(), "CONFIG", "RESETSTAT").Err(); err != nil {
					b.Fatal(err)
				}
				for n := 0; b.Loop(); n++ {
					st.Do(b, limits.Sync{
						Epoch: e, Session: sessionName(n % sessions), Seq: uint64(4 + n/sessions), Ack: version, Pins: benchPins, Items: items(carried, demand+n%3),
					})
				}
				reportRedisTime(b, st)
			})
		}
	}
}

func BenchmarkSync1Of120Buckets(b *testing.B)  { benchmark(b, 1, 120) }
func BenchmarkSync1Of1200Buckets(b *testing.B) { benchmark(b, 1, 1200) }
func BenchmarkSync120Buckets(b *testing.B)     { benchmark(b, 120, 120) }
func BenchmarkSync1200Buckets(b *testing.B)    { benchmark(b, 1200, 1200) }
