package bucket

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

// With RefuseEarly, requests that would time out are refused immediately, and no others.
func TestLongWaitsAreRefusedEarly(t *testing.T) {
	for _, early := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, Settings{Limit: 1, RefuseEarly: early}, QueueSettings{Timeout: time.Second})
			serve := func() {
				s := r.session(16)
				s.ask("ann", "p")
				if g := s.wait(); g.Err == nil {
					<-time.After(100 * time.Millisecond)
					s.release(Unused)
				}
			}
			for i := range 150 { // 10 requests arrive and 10 are served per second
				go serve()
				<-time.After(100 * time.Millisecond)
				if i == 0 {
					go serve() // keeps the queue from becoming empty
				}
			}
			for range 40 {
				go serve()
			}
			synctest.Wait()
			last := r.session(16)
			start := time.Now()
			last.ask("ann", "p")
			g := last.wait()
			want, took := refusal.QueueTimeout, time.Second
			if early {
				want, took = refusal.QueueFull, 0
			}
			if causeOf(g.Err) != want || time.Since(start).Round(100*time.Millisecond) != took {
				t.Errorf("early %t: %v after %v", early, g.Err, time.Since(start))
			}
			<-time.After(time.Minute)
			r.end()
		})
	}
}

// Low throughput under light load does not show the bucket's capacity, so the next burst is not
// refused.
func TestBurstAfterQuietTimesIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 1, RefuseEarly: true}, QueueSettings{Timeout: time.Second})
		serve := func() {
			s := r.session(16)
			s.ask("ann", "p")
			if g := s.wait(); g.Err != nil {
				t.Error(g.Err)
				return
			}
			<-time.After(time.Millisecond)
			s.release(Unused)
		}
		for range 100 {
			go serve()
			go serve() // this request waits briefly
			<-time.After(100 * time.Millisecond)
		}
		for range 60 {
			go serve()
		}
		<-time.After(time.Minute)
		r.end()
	})
}

// Logins start at the configured rate, and none is dropped.
func TestLoginRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Settings{Limit: 50, LoginRate: 10}, QueueSettings{Timeout: time.Minute})
		start := time.Now()
		var all []*sess
		for range 31 {
			s := r.session(16)
			s.ask("ann", "p")
			all = append(all, s)
		}
		for _, s := range all {
			if g := s.wait(); g.Err != nil {
				t.Error(g.Err)
			}
		}
		if took := time.Since(start); took < 2900*time.Millisecond || took > 3500*time.Millisecond {
			t.Errorf("31 logins at 10 a second took %v", took)
		}
		r.end()
	})
}
