package forcedtls

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
)

// A server that does not respond delays only the first clients, and gets one probe at a time.
func TestASilentServerDelaysOnlyTheFirstClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(slog.New(slog.DiscardHandler))
		var probes []func()
		s.start = func(_ bucket.Ref, done func()) { probes = append(probes, done) }
		buckets := map[string]Bucket{"b": {Addresses: []string{"sql1:1433"}}}
		want := func(wait time.Duration, started int) {
			t.Helper()
			start := time.Now()
			forced := s.For(buckets).Anywhere()
			if waited := time.Since(start); forced || waited != wait || len(probes) != started {
				t.Fatalf("forced %v after %v and %d probes; want %v and %d", forced, waited, len(probes), wait, started)
			}
		}
		want(firstProbeWait, 1)
		want(0, 1)
		probes[0]()
		want(0, 1)
		<-time.After(retryAfter)
		want(0, 2)
		buckets = map[string]Bucket{"b": {Addresses: []string{"sql2:1433"}}}
		want(firstProbeWait, 3)
		if len(s.probes) != 1 {
			t.Errorf("the former server is still known: %v", s.probes)
		}
	})
}
