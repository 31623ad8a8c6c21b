// Package reclaim finds idle pinned clients whose connections can be given to waiting requests.
//
// A client is pinned after it runs stored code whose definition cannot be read. The code may have left
// state that cannot be queried, such as a session context key. But a driver's pool resets a connection
// before reusing it, which discards that state anyway.
//
// This package learns which applications send a reset after being idle. An idle client of such an
// application can lose its connection, unless it is also pinned for another reason. If the client then
// sends a request without a reset, it gets an error that its state is lost. It never continues with
// different state.
package reclaim

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// Client is an idle client that keeps a connection.
type Client interface {
	// GiveWay releases the connection. The argument is the time at which the client became idle. If
	// the client has sent a request after that time, it keeps the connection.
	GiveWay(since time.Time)
}

// Clients lists the reclaimable clients of one bucket. The zero value is ready to use.
type Clients struct {
	Least time.Duration // minimum idle time before a client's connection is reclaimed; 0 means 1 second

	mu          sync.Mutex
	idleClients map[Client]idle
	habits      map[Application]*Habit
}

type idle struct {
	since time.Time
	habit *Habit
}

// Application identifies a group of clients that share a Habit.
type Application struct{ User, Name string }

// Habit records whether an application's clients reset their connections after being idle.
type Habit struct {
	resets                  atomic.Int64 // number of requests that carried a reset
	longestIdleWithoutReset atomic.Int64 // longest idle time before a request without a reset, in nanoseconds
	missed                  atomic.Bool  // a client returned without a reset after its connection was reclaimed
}

// EnoughResets is how many resets an application must have sent before its habit counts as known.
const EnoughResets = 100

const (
	maxApplications = 1024
	defaultMinIdle  = time.Second
)

// HabitOf returns an application's Habit, and creates it on first use. If the table is full, HabitOf
// evicts another application. It returns nil if none can be evicted.
func (c *Clients) HabitOf(a Application) *Habit {
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.habits[a]; h != nil {
		return h
	}
	if len(c.habits) >= maxApplications {
		for k, h := range c.habits {
			// Keep every Habit for which Miss was called. Without that record, the application's
			// clients could lose their state again.
			if !h.missed.Load() {
				delete(c.habits, k)
				break
			}
		}
		if len(c.habits) >= maxApplications {
			return nil
		}
	}
	if c.habits == nil {
		c.habits = map[Application]*Habit{}
	}
	h := new(Habit)
	c.habits[a] = h
	return h
}

// Note records how long a client was idle before a request, and whether the request carried a reset.
func (h *Habit) Note(pause time.Duration, reset bool) {
	if reset {
		h.resets.Add(1)
		return
	}
	for {
		longest := h.longestIdleWithoutReset.Load()
		if int64(pause) <= longest || h.longestIdleWithoutReset.CompareAndSwap(longest, int64(pause)) {
			return
		}
	}
}

// Miss records that a client returned without a reset after its connection was reclaimed. The
// application's clients keep their connections from now on. It returns true the first time.
func (h *Habit) Miss() (first bool) { return !h.missed.Swap(true) }

// idleThreshold returns how long a client must be idle before its next request is expected to carry a
// reset. That is twice the longest idle time that ended without a reset, or the given minimum if that
// is longer. known is false until EnoughResets resets were seen, and after a call of Miss.
func (h *Habit) idleThreshold(least time.Duration) (d time.Duration, known bool) {
	return max(least, 2*time.Duration(h.longestIdleWithoutReset.Load())), h.resets.Load() >= EnoughResets && !h.missed.Load()
}

// Add adds a client that has become idle.
func (c *Clients) Add(client Client, h *Habit, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idleClients == nil {
		c.idleClients = map[Client]idle{}
	}
	c.idleClients[client] = idle{since, h}
}

// Remove removes a client that is not idle any more.
func (c *Clients) Remove(client Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.idleClients, client)
}

// Empty reports whether no client is listed.
func (c *Clients) Empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.idleClients) == 0
}

// Reclaim takes back the connection of the longest-idle client that is expected to return with a
// reset. It returns false if there is none.
func (c *Clients) Reclaim(now time.Time) (found bool) {
	var longest Client
	var since time.Time
	least := cmp.Or(c.Least, defaultMinIdle)
	c.mu.Lock()
	for client, i := range c.idleClients {
		if d, known := i.habit.idleThreshold(least); known && now.Sub(i.since) > d && (longest == nil || i.since.Before(since)) {
			longest, since = client, i.since
		}
	}
	delete(c.idleClients, longest)
	c.mu.Unlock()
	if longest == nil {
		return false
	}
	longest.GiveWay(since)
	return true
}
