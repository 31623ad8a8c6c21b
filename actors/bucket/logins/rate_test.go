package logins

import (
	"testing"
	"time"
)

var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// drain starts logins at now until the limiter refuses one, or 1,000 have started.
func drain(l *RateLimiter, now time.Time) (started int) {
	for ; started < 1000 && l.Delay(now) == 0; started++ {
		l.Take(now)
	}
	return started
}

func TestRateLimiter(t *testing.T) {
	for _, tt := range []struct{ rate, burst int }{{1, 1}, {3, 1}, {10, 1}, {25, 2}, {700, 70}} {
		var l RateLimiter
		l.SetRate(tt.rate, epoch)
		if got := drain(&l, epoch); got != tt.burst {
			t.Errorf("rate %d: a burst of %d, want %d", tt.rate, got, tt.burst)
		}
		now := epoch
		for range 10 * tt.rate {
			now = now.Add(l.Delay(now))
			if got := drain(&l, now); got != 1 {
				t.Fatalf("rate %d: %d logins started after the delay", tt.rate, got)
			}
		}
		if took := now.Sub(epoch).Round(time.Millisecond); took != 10*time.Second {
			t.Errorf("rate %d: the logins of ten seconds took %v", tt.rate, took)
		}
		if got := drain(&l, now.Add(time.Hour)); got != tt.burst {
			t.Errorf("rate %d: a burst of %d after an idle hour, want %d", tt.rate, got, tt.burst)
		}
	}
}

func TestRateLimiterIsReconfigured(t *testing.T) {
	var l RateLimiter
	if got := drain(&l, epoch); got != 1000 {
		t.Errorf("the zero value stopped after %d logins", got)
	}
	l.SetRate(100, epoch)
	drain(&l, epoch)
	l.SetRate(50, epoch)
	if got := l.Delay(epoch); got != 20*time.Millisecond {
		t.Errorf("a delay of %v after a reload with an empty bucket", got)
	}
	if got := drain(&l, epoch.Add(time.Minute)); got != 5 {
		t.Errorf("a burst of %d at the new rate", got)
	}
	l.SetRate(0, epoch.Add(time.Minute))
	if got := drain(&l, epoch.Add(time.Minute)); got != 1000 {
		t.Errorf("rate 0 stopped after %d logins", got)
	}
}
