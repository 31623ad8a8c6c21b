package client

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/watch"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// Each probe query of a request calls Watch again. The delay counts from the first call.
func TestClientIsWatchedDuringManyQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Conn{Profile: Profile{host: new(Host), acceptedAt: time.Now()}, phase: phase.Busy, gone: true} // gone prevents a reader from starting
		for range 2 {
			c.Watch(time.Now())
			<-time.After(watch.After * 3 / 4)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.watch.Scheduled() {
			t.Error("the client is not watched yet")
		}
	})
}

// A session that is stuck does not keep others from being watched.
func TestClientIsWatchedBesideAStuckOne(t *testing.T) {
	host := new(Host)
	begin := func() *Conn {
		c := &Conn{Profile: Profile{host: host, acceptedAt: time.Now()}, phase: phase.Busy, gone: true}
		c.Watch(c.acceptedAt)
		return c
	}
	stuck := begin()
	stuck.mu.Lock()
	defer stuck.mu.Unlock()
	other := begin()
	testwait.Until(t, "the other one is watched", func() bool {
		other.mu.Lock()
		defer other.mu.Unlock()
		return !other.watch.Scheduled()
	})
}
