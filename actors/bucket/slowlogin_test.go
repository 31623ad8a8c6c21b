package bucket

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/tds"
)

// slowLoginRig has the default timeouts. A login takes the time of its database, or else the usual time.
func slowLoginRig(t *testing.T, slots int, usual time.Duration, databases map[string]time.Duration) *rig {
	return newRig(t, Settings{Limit: slots}, QueueSettings{Timeout: 30 * time.Second, LoginWait: 12 * time.Second, MaxSize: 99}, func(c *Config) {
		dial := c.dial
		c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
			select {
			case <-time.After(max(usual, databases[k.Database])):
				return dial(ctx, to, l, k)
			case <-ctx.Done():
				return nil, context.Cause(ctx)
			}
		}
	})
}

// timeLogin logs in to a database, releases the connection, and returns how long the login took.
func (r *rig) timeLogin(database string) time.Duration {
	start, s := time.Now(), r.session(4)
	s.askIn(database, "a", "right")
	if g := s.wait(); g.Err != nil {
		r.t.Errorf("login to %s: %v", database, g.Err)
	} else {
		s.release(Unused)
	}
	return time.Since(start)
}

// If all logins are slow, canceling one for another only repeats its work.
func TestEquallySlowLoginsAreNotCanceled(t *testing.T) {
	const usual, rounds = 2500 * time.Millisecond, 4
	for _, slots := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			r := slowLoginRig(t, slots, usual, nil)
			defer r.end()
			r.timeLogin("first")
			var clients sync.WaitGroup
			for i := range rounds * slots {
				clients.Go(func() {
					if took := r.timeLogin(fmt.Sprint("db", i)); took > rounds*usual+100*time.Millisecond {
						t.Errorf("with %d slots, a login took %v", slots, took)
					}
				})
			}
			clients.Wait()
		})
	}
}

func TestSlowDatabaseYieldsItsSlot(t *testing.T) {
	databases := map[string]time.Duration{"hung": time.Hour, "slow": 8 * time.Second, "also slow": 8 * time.Second}
	for name, tc := range map[string]struct {
		usual   time.Duration
		earlier []string
		blocker string
		maxWait time.Duration
	}{
		"no earlier login":      {0, nil, "hung", 2 * time.Second},
		"fast server":           {0, []string{"db"}, "hung", 2 * time.Second},
		"its own slow login":    {0, []string{"slow"}, "slow", 2 * time.Second},
		"another slow database": {0, []string{"db", "also slow"}, "slow", 2 * time.Second},
		"slow server":           {time.Second, []string{"db"}, "hung", 5 * time.Second},
		"very slow server":      {4 * time.Second, []string{"db"}, "hung", 7 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := slowLoginRig(t, 1, tc.usual, databases)
				defer r.end()
				for _, database := range tc.earlier {
					r.timeLogin(database)
				}
				r.session(4).askIn(tc.blocker, "b", "right")
				synctest.Wait()
				if waited := r.timeLogin("other") - tc.usual; waited > tc.maxWait+100*time.Millisecond {
					t.Errorf("waited %v for the slot, want at most %v", waited, tc.maxWait)
				}
			})
		})
	}
}
