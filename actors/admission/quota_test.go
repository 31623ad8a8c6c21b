package admission

import (
	"testing"
	"time"
)

// Both lines are always full, and admitted work uses its CPU time in the next pass.
func TestLoginsAndRequestsShareTheCPU(t *testing.T) {
	const request, ms = 100 * time.Microsecond, time.Millisecond
	for name, tt := range map[string]struct {
		login       time.Duration
		unencrypted bool
		running     time.Duration // per pass, of clients that need no admission
	}{
		"unencrypted":         {login: 3 * ms / 10, unencrypted: true},
		"TLS":                 {login: 3 * ms},
		"a large key":         {login: 30 * ms},
		"slow, unencrypted":   {login: 3 * ms, unencrypted: true},
		"busy pinned clients": {login: 3 * ms / 10, unencrypted: true, running: 20 * ms},
	} {
		var (
			q                   Queue
			used, logins, total time.Duration
		)
		quota, now := quota{cores: 1}, time.Now()
		for total < 2*time.Second {
			for q.lines[Request].len() < 100 {
				q.lines[Request].join(&Waiter{admit: func() { used += request }}, now)
			}
			for q.lines[Login].len() < 100 {
				q.lines[Login].join(&Waiter{Kind: Login, Unencrypted: tt.unencrypted, admit: func() {
					used += tt.login
					logins += tt.login
				}}, now)
			}
			p := pass{used, used}
			used = tt.running + request/10
			q.admit(&quota, p, now)
			total += used
		}
		if share := float64(logins) / float64(total); share < 0.2 || share > 0.8 {
			t.Errorf("%s: logins got %.2f of the CPU time", name, share)
		}
	}
}
