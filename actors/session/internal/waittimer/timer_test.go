package waittimer

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/reclaim"
)

// reclaimLog records when connections were reclaimed from idle clients, relative to begin.
type reclaimLog struct {
	mu    sync.Mutex
	begin time.Time
	after []time.Duration
}

// reclaimableClient is an idle client that records when its connection is reclaimed.
type reclaimableClient struct{ to *reclaimLog }

func (g *reclaimableClient) GiveWay(time.Time) {
	g.to.mu.Lock()
	defer g.to.mu.Unlock()
	g.to.after = append(g.to.after, time.Since(g.to.begin))
}

// clients returns n idle clients that report to w when their connections are reclaimed.
func (w *reclaimLog) clients(n int) *reclaim.Clients {
	idle := new(reclaim.Clients)
	habit := idle.HabitOf(reclaim.Application{Name: "resets"})
	for range reclaim.EnoughResets {
		habit.Note(time.Millisecond, true)
	}
	for range n {
		idle.Add(&reclaimableClient{w}, habit, time.Now().Add(-time.Hour))
	}
	return idle
}

type request struct {
	Wait
	signal chan struct{}
}

func begin(w *Timer, idle *reclaim.Clients) *request {
	r := &request{signal: make(chan struct{}, 1)}
	w.Begin(&r.Wait, r.signal, new(bucket.Request), idle)
	return r
}

// While a request waits, connections are reclaimed at growing intervals, and its client's
// watcher is started once. Neither happens after the request has stopped waiting.
func TestPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Timer
		var got reclaimLog
		idle := got.clients(20)
		served := begin(&w, idle)
		<-time.After(4 * time.Millisecond)
		served.End()
		<-time.After(time.Second) // let the remaining timer checks run
		got.mu.Lock()
		if len(got.after) > 0 || served.NeedsWatch.Load() {
			t.Errorf("%d connections were reclaimed for requests that were served", len(got.after))
		}
		got.begin = time.Now()
		got.mu.Unlock()

		a := begin(&w, idle)
		<-time.After(watchDelay)
		if len(a.signal) > 0 {
			t.Error("the client is watched too early")
		}
		<-time.After(time.Second)
		a.End()
		<-time.After(time.Second)
		synctest.Wait()
		var want []time.Duration
		for _, ms := range []int{5, 15, 35, 75, 155, 315, 515, 715, 915} {
			want = append(want, time.Duration(ms)*time.Millisecond)
		}
		got.mu.Lock()
		defer got.mu.Unlock()
		if !slices.Equal(got.after, want) {
			t.Errorf("reclaimed after %v, want %v", got.after, want)
		}
		if !a.NeedsWatch.Load() || len(a.signal) != 1 {
			t.Error("the client is not watched")
		}
	})
}

// One connection is reclaimed for each of several requests that arrive together.
func TestPatienceOfMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Timer
		got := reclaimLog{begin: time.Now()}
		idle := got.clients(20)
		var all []*request
		for range 10 {
			all = append(all, begin(&w, idle))
		}
		<-time.After(2 * minReclaimInterval)
		for _, a := range all {
			a.End()
		}
		<-time.After(time.Second) // let the remaining timer checks run
		got.mu.Lock()
		defer got.mu.Unlock()
		if len(got.after) != len(all) {
			t.Errorf("%d connections were reclaimed for %d requests", len(got.after), len(all))
		}
	})
}

func TestFirstCheckIsEarlyOnlyWithIdleClients(t *testing.T) {
	listed := new(reclaimLog).clients(1)
	for _, c := range []struct {
		idle  *reclaim.Clients
		early bool
	}{{nil, false}, {new(reclaim.Clients), false}, {listed, true}} {
		synctest.Test(t, func(t *testing.T) {
			var w Timer
			a, start := begin(&w, c.idle), time.Now()
			w.mu.Lock()
			first := w.at.Sub(start)
			w.mu.Unlock()
			if (first < watchDelay) != c.early {
				t.Errorf("first check after %v, want early: %v", first, c.early)
			}
			<-a.signal
			if after := time.Since(start); !a.NeedsWatch.Load() || after < watchDelay || after > 2*watchDelay {
				t.Errorf("watched after %v: %v", after, a.NeedsWatch.Load())
			}
			a.End()
		})
	}
}

func TestFinishedWaitsDoNotSetTheTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Timer
		begin(&w, nil).End()
		w.checkDue(time.Now())
		if !w.at.IsZero() {
			t.Errorf("the timer is set for %v", w.at)
		}
	})
}
