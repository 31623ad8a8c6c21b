package queue

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
)

var errFull = errors.New("mailbox full")

// governor drives a queue and receives its deadline notifications. Tests inspect it
// when all goroutines are idle.
type governor struct {
	t                    *testing.T
	sys                  *actor.System
	queue                actor.Ref[Msg[int]]
	began                time.Time
	full                 atomic.Bool // simulates a full mailbox
	ignoresNotifications atomic.Bool // the governor does not act on notifications
	notificationCount    atomic.Int64

	timedOut []int // the requests that have timed out
	times    []time.Duration
}

// start runs a queue in a synctest bubble until the test ends it.
func start(t *testing.T, limit int) (g *governor, end func()) {
	g = &governor{t: t, began: time.Now(), sys: actor.NewSystem()}
	expire := make(chan struct{}, 100)
	g.queue = actor.Spawn(g.sys, "queue", func() actor.Actor[Msg[int]] {
		return New[int](limit, func() error {
			if g.full.Load() {
				return errFull
			}
			g.notificationCount.Add(1)
			expire <- struct{}{}
			return nil
		})
	}, nil)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range expire {
			if !g.ignoresNotifications.Load() {
				g.expire()
			}
		}
	}()
	return g, func() {
		if err := g.sys.Shutdown(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		close(expire)
		<-done
	}
}

func (g *governor) ask(f func(*State[int])) {
	g.t.Helper()
	if err := g.queue.Ask(Turn[int]{f}); err != nil {
		g.t.Error(err)
	}
}

func (g *governor) expire() {
	g.ask(func(s *State[int]) {
		for _, r := range s.Expire(time.Now()) {
			g.timedOut = append(g.timedOut, r)
			g.times = append(g.times, time.Since(g.began))
		}
	})
}

func (g *governor) enqueue(id int, wait time.Duration) {
	g.t.Helper()
	now := time.Now()
	g.ask(func(s *State[int]) {
		w := Waiter[int]{ID: actor.ID(id), Order: uint64(id), Arrived: now, Deadline: now.Add(wait), Request: id}
		if err := s.Enqueue(w, false, now); err != nil {
			g.t.Errorf("%d is not let in: %v", id, err)
		}
	})
}

// TestTimeouts checks that every waiter leaves promptly at its deadline, and not
// before.
func TestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, end := start(t, 0)
		defer end()
		// Waiters arrive ten milliseconds apart. The earliest deadline belongs to neither the first nor
		// the last of them.
		waits := []time.Duration{500 * time.Millisecond, 2 * time.Second, 100 * time.Millisecond, time.Second, 100 * time.Millisecond, 1500 * time.Millisecond}
		due := map[int]time.Duration{}
		for i, d := range waits {
			g.enqueue(i+1, d)
			due[i+1] = time.Since(g.began) + d
			<-time.After(10 * time.Millisecond)
		}
		<-time.After(5 * time.Second)
		synctest.Wait()
		if len(g.timedOut) != len(waits) {
			t.Fatalf("%v have left", g.timedOut)
		}
		for i, id := range g.timedOut {
			if late := g.times[i] - due[id]; late < 0 || late > wakeSlack {
				t.Errorf("waiter %d left %v after its deadline", id, late)
			}
		}
		if n := g.notificationCount.Load(); n > int64(len(waits)) {
			t.Errorf("the governor was told %d times", n)
		}
	})
}

// The governor is not notified of the deadlines of served requests. A slow
// governor is notified only once.
func TestToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, end := start(t, 0)
		defer end()
		g.enqueue(1, time.Second)
		g.enqueue(2, 2*time.Second)
		g.ask(func(s *State[int]) { s.Remove(1) })
		<-time.After(1900 * time.Millisecond)
		if n := g.notificationCount.Load(); n != 0 {
			t.Errorf("told %d times before a deadline", n)
		}
		g.ignoresNotifications.Store(true)
		<-time.After(10 * time.Second)
		g.enqueue(3, time.Hour)
		<-time.After(10 * time.Second)
		if n := g.notificationCount.Load(); n != 1 {
			t.Errorf("told %d times of one deadline", n)
		}
		g.ignoresNotifications.Store(false)
		g.expire()
		g.enqueue(4, time.Second)
		<-time.After(10 * time.Second)
		synctest.Wait()
		if !slices.Equal(g.timedOut, []int{2, 4}) {
			t.Errorf("%v have left", g.timedOut)
		}
	})
}

// A governor whose mailbox is full is notified as soon as it has room.
func TestFullGovernor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, end := start(t, 0)
		defer end()
		g.enqueue(1, time.Hour)
		g.enqueue(2, time.Second)
		g.full.Store(true)
		<-time.After(1500 * time.Millisecond)
		synctest.Wait()
		v, err := g.sys.Inspect(t.Context(), g.queue.ID())
		if want := (Info{Waiting: 2, Oldest: 1500 * time.Millisecond, Unsent: 1}); err != nil || v != want {
			t.Errorf("%+v, %v", v, err)
		}
		g.full.Store(false)
		<-time.After(2 * wakeSlack)
		synctest.Wait()
		if !slices.Equal(g.timedOut, []int{2}) {
			t.Errorf("%v have left", g.timedOut)
		}
	})
}

func TestInspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, end := start(t, 7)
		defer end()
		g.enqueue(1, time.Hour)
		g.enqueue(2, time.Hour)
		<-time.After(3 * time.Second)
		v, err := g.sys.Inspect(t.Context(), g.queue.ID())
		if want := (Info{Waiting: 2, Limit: 7, Oldest: 3 * time.Second}); err != nil || v != want {
			t.Errorf("got %+v, %v", v, err)
		}
	})
}
