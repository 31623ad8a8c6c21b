// Package watch decides when a second goroutine must read from a client whose response is slow, so
// that its attention or disconnect is noticed.
package watch

import (
	"sync"
	"time"
)

// After is the minimum wait for a response before the client is watched. The maximum is twice as
// long. Most responses arrive sooner.
const After = 20 * time.Millisecond

// State tracks one client's watcher: the goroutine that reads from the client while another waits
// for the response. The caller must hold the connection's lock. With that one lock, the connection
// becomes idle and the watcher becomes its reader in a single atomic step.
type State struct {
	since     uint32 // when the wait for the response began (see micros); valid if awaiting is set
	awaiting  bool   // a response is awaited and no goroutine reads the client
	running   bool   // the watcher reads the client
	scheduled bool   // the client is registered with the Timer

	// Receiving means that the serving goroutine is still reading a request, which has not begun to run.
	Receiving bool
}

// micros returns a time as 32-bit microseconds, which take half the memory of a Duration. The value wraps around
// every 71 minutes, so a wait that long can appear shorter than After, for at most the length of After.
func micros(d time.Duration) uint32 { return uint32(d.Microseconds()) }

// Running reports whether the watcher reads the client, and so owns the client's buffer.
func (s *State) Running() bool { return s.running }

// Await records that a response is awaited. Only the first call in an exchange sets the time.
func (s *State) Await(since time.Duration) {
	if !s.running && !s.awaiting {
		s.awaiting, s.since = true, micros(since)
	}
}

// Schedule marks the client as registered with the Timer. It returns true if the client was not
// registered before; the caller must then call Timer.Add.
func (s *State) Schedule() (add bool) {
	add, s.scheduled = !s.scheduled, true
	return add
}

// Scheduled reports whether the client is registered with the Timer.
func (s *State) Scheduled() bool { return s.scheduled }

// Expire handles a check by the Timer. It returns false if the Timer must check the client again.
func (s *State) Expire(now time.Duration) bool {
	if s.awaiting && micros(now)-s.since < micros(After) {
		return false
	}
	s.scheduled = false
	return true
}

// Start marks the watcher as running if a response is awaited and no goroutine reads the client. If
// it returns true, the caller must start the watcher goroutine.
func (s *State) Start() bool {
	if !s.awaiting {
		return false
	}
	s.running, s.awaiting = true, false
	return true
}

// Stop records that the watcher has exited before the end of the exchange.
func (s *State) Stop() { s.running = false }

// End ends the exchange. It reports whether the watcher carries on as the client's reader.
func (s *State) End() (takesOver bool) {
	takesOver = s.running
	s.running, s.awaiting = false, false
	return takesOver
}

// Client is a connection that awaits a response.
type Client interface {
	// CheckWatch starts the watcher if it is due, and returns whether to check again. It must not
	// block.
	CheckWatch() (again bool)
}

// Timer checks all clients that await responses, at intervals of After. The zero Timer is ready for
// use.
//
// Clients share it, because separate timers would fire 50 times per second for every busy client. A
// shorter interval would slow all requests. Whenever a thread waits for the network, the kernel
// arms a clock for the process's next timer, and a nearer deadline costs more to arm.
type Timer struct {
	mu       sync.Mutex
	timer    *time.Timer
	armed    bool // a check is scheduled or running
	clients  []Client
	checking []Client // the clients being checked; used only by fire
}

// Add makes the timer check a client until CheckWatch returns false.
func (t *Timer) Add(c Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clients = append(t.clients, c)
	t.arm()
}

// arm schedules the next check, if one is needed. mu must be held.
func (t *Timer) arm() {
	switch {
	case t.armed || len(t.clients) == 0:
		return
	case t.timer == nil:
		t.timer = time.AfterFunc(After, t.fire)
	default:
		t.timer.Reset(After)
	}
	t.armed = true
}

func (t *Timer) fire() {
	t.mu.Lock()
	t.clients, t.checking = t.checking[:0], t.clients
	t.mu.Unlock()
	again := t.checking[:0]
	for _, c := range t.checking {
		if c.CheckWatch() {
			again = append(again, c)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clients = append(t.clients, again...)
	clear(t.checking)
	t.armed = false
	t.arm()
}
