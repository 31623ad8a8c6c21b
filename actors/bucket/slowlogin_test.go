package bucket

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// slowLoginRig has the default timeouts. plan returns the duration of each step of a login.
func slowLoginRig(t *testing.T, slots int, plan func(database string) []time.Duration) *rig {
	return newRig(t, Settings{Limit: slots}, QueueSettings{Timeout: 30 * time.Second, LoginWait: 12 * time.Second, MaxSize: 99}, func(c *Config) {
		dial := c.dial
		c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
			for _, step := range plan(k.Database) {
				select {
				case <-time.After(step):
					to.Progress()
				case <-ctx.Done():
					return nil, &backend.DialError{Stage: backend.StageLogin, Err: context.Cause(ctx)}
				}
			}
			return dial(ctx, to, l, k)
		}
	})
}

// logInWithin logs in, releases the connection, and checks how long the login took.
func (r *rig) logInWithin(limit time.Duration, database, user string) {
	start, s := time.Now(), r.session(4)
	s.askIn(database, user, "right")
	if g := s.wait(); g.Err != nil {
		r.t.Errorf("login of %s to %s: %v", user, database, g.Err)
		return
	}
	s.release(Unused)
	if took := time.Since(start); took > limit+100*time.Millisecond {
		r.t.Errorf("login of %s to %s took %v, want at most %v", user, database, took, limit)
	}
}

// On a saturated node, canceling one login for another would only repeat its work.
func TestProgressingLoginsAreNotCanceled(t *testing.T) {
	const step, steps, rounds = 700 * time.Millisecond, 4, 4
	for _, slots := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			r := slowLoginRig(t, slots, func(string) []time.Duration { return slices.Repeat([]time.Duration{step}, steps) })
			defer r.end()
			var clients sync.WaitGroup
			for i := range rounds * slots {
				clients.Go(func() { r.logInWithin(rounds*steps*step, fmt.Sprint("db", i), "ann") })
			}
			clients.Wait()
		})
	}
}

func TestStalledLoginYieldsItsSlotEvenAfterSlowLogins(t *testing.T) {
	steps := map[string][]time.Duration{"hung": {time.Millisecond, time.Hour}, "slow": {time.Millisecond, 8 * time.Second}}
	for _, blocker := range []string{"hung", "slow"} {
		synctest.Test(t, func(t *testing.T) {
			r := slowLoginRig(t, 1, func(database string) []time.Duration { return steps[database] })
			defer r.end()
			r.logInWithin(8*time.Second, "slow", "ann")
			r.session(4).askIn(blocker, "bob", "right")
			synctest.Wait()
			r.logInWithin(2*time.Second, "healthy", "ann")
		})
	}
}

// If all logins are slow, at most one is canceled, at whatever time between two ticks they begin.
func TestSlowLoginsDoNotCancelEachOther(t *testing.T) {
	const slots, rounds, login = 2, 3, 3 * time.Second
	for offset := time.Millisecond; offset < tickInterval; offset += tickInterval / 4 {
		synctest.Test(t, func(t *testing.T) {
			r := slowLoginRig(t, slots, func(database string) []time.Duration {
				if database == "quick" {
					return nil
				}
				return []time.Duration{login}
			})
			defer r.end()
			r.logInWithin(0, "quick", "ann")
			<-time.After(offset)
			var clients sync.WaitGroup
			for i := range rounds * slots {
				clients.Go(func() { r.logInWithin(rounds*login+stallTicks*tickInterval, fmt.Sprint("db", i), "ann") })
			}
			clients.Wait()
		})
	}
}

func TestStallPatience(t *testing.T) {
	silentFor := func(ticks int) *dial {
		d := &dial{ticks: ticks}
		d.ticksSinceProgress.Store(int32(ticks))
		return d
	}
	var p stallThreshold
	for _, step := range []struct {
		name  string
		event func()
		want  int
	}{
		{"a slow login", func() { p.recordResponse(silentFor(8)) }, stallTicks},
		{"a cancellation", p.recordCancellation, stallTicksAfterCancel},
		{"another slow login", func() { p.recordResponse(silentFor(8)) }, 8 + stallTicks},
		{"a fast login", func() { p.recordResponse(silentFor(1)) }, stallTicks},
	} {
		step.event()
		if p.stalled(silentFor(step.want-1)) || !p.stalled(silentFor(step.want)) {
			t.Errorf("after %s: %+v, want %d ticks", step.name, p, step.want)
		}
	}
}
