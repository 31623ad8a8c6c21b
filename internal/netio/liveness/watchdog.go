package liveness

import (
	"cmp"
	"errors"
	"net"
	"sync"
	"time"
)

const (
	// visitInterval is how often a Watchdog visits its clients. Most visits make no system call.
	visitInterval = 500 * time.Millisecond
	// minUnanswered is how many packets a vanished client must have missed. The silence alone proves little, because
	// it includes the time in which the client had nothing to answer. Six retransmissions take over ten seconds.
	minUnanswered = 6
)

// ErrVanished is why a Watchdog ends a connection.
var ErrVanished = errors.New("its machine has stopped acknowledging packets (proxy.client_keep_alive)")

// Watchdog finds vanished clients while keep-alive probes cannot, because data for them is undelivered. The
// clients share one timer. A nil Watchdog watches none.
type Watchdog struct {
	timeout   time.Duration
	silenceOf func(net.Conn) (Silence, bool) // Of, except in tests

	mu     sync.Mutex
	timer  *time.Timer
	armed  bool // a round of visits is scheduled or running
	listed []listing
}

// listing is a client on a Watchdog's list.
type listing struct {
	client Client
	due    time.Time // when to examine the socket next
}

// NewWatchdog returns a Watchdog that takes as long as the given keep-alive probes, or nil if the system allows
// none. Unless they are enabled, it assumes the defaults of package net.
func NewWatchdog(k net.KeepAliveConfig) *Watchdog {
	if !supported {
		return nil
	}
	return &Watchdog{timeout: timeoutOf(k), silenceOf: Of}
}

func timeoutOf(k net.KeepAliveConfig) time.Duration {
	const defaultTime, defaultCount = 15 * time.Second, 9
	if !k.Enable {
		k = net.KeepAliveConfig{}
	}
	return cmp.Or(k.Idle, defaultTime) + cmp.Or(k.Interval, defaultTime)*time.Duration(cmp.Or(k.Count, defaultCount))
}

// Prepare makes the system send a client enough probes within the timeout. The socket must be idle: Linux can
// end a connection whose pending back-off far exceeds the new limit.
func (w *Watchdog) Prepare(socket net.Conn) {
	if w != nil {
		LimitBackoff(socket, w.timeout/(minUnanswered+1))
	}
}

// Client is a connection that a Watchdog visits.
type Client interface {
	// CheckLink returns the result of v.Check.
	CheckLink(v *Visit) Verdict
	// Vanished ends the connection.
	Vanished()
}

// WatchState is a Watchdog's state in a Client, which must guard it with a lock.
type WatchState uint8

const (
	listed WatchState = 1 << iota
	heard             // the client has sent data since the last visit
)

// Heard watches a client that has just sent data, and so cannot time out soon.
func (w *Watchdog) Heard(c Client, m *WatchState) {
	*m |= heard
	w.Watch(c, m)
}

// Watch makes w visit a client until Visit.Check no longer returns Again.
func (w *Watchdog) Watch(c Client, m *WatchState) {
	if w == nil || *m&listed != 0 {
		return
	}
	*m |= listed
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listed = append(w.listed, listing{client: c})
	w.arm()
}

// arm schedules the next round of visits, if one is needed. mu must be held.
func (w *Watchdog) arm() {
	switch {
	case w.armed || len(w.listed) == 0:
		return
	case w.timer == nil:
		w.timer = time.AfterFunc(visitInterval, w.visitAll)
	default:
		w.timer.Reset(visitInterval)
	}
	w.armed = true
}

func (w *Watchdog) visitAll() {
	w.mu.Lock()
	visiting := w.listed
	w.listed = nil
	w.mu.Unlock()
	again := visiting[:0]
	v := &Visit{watchdog: w, now: time.Now()}
	for _, l := range visiting {
		v.due = l.due
		switch l.client.CheckLink(v) {
		case Again:
			again = append(again, listing{l.client, v.due})
		case Vanished:
			l.client.Vanished()
		}
	}
	clear(visiting[len(again):])
	w.mu.Lock()
	defer w.mu.Unlock()
	w.listed = append(again, w.listed...)
	w.armed = false
	w.arm()
}

// Need says how long a client must be watched.
type Need uint8

// The values of Need.
const (
	NotNeeded      Need = iota // the client holds nothing that others need
	UntilDelivered             // nothing more is written without another call of Watch or Heard
	Ongoing                    // more may be written
)

// Verdict is the result of a Visit.
type Verdict uint8

// The values of Verdict.
const (
	Done Verdict = iota
	Again
	Vanished
)

// Visit is a Watchdog's visit to one client.
type Visit struct {
	watchdog *Watchdog
	now      time.Time
	due      time.Time // see listing
}

// Check examines the client's socket if that is due. The caller must hold the lock of m. need may be outdated
// only by a call of Heard.
func (v *Visit) Check(m *WatchState, socket net.Conn, need Need) Verdict {
	verdict := Again
	switch {
	case *m&heard != 0:
		v.due = v.now.Add(v.watchdog.timeout)
	case need == NotNeeded:
		verdict = Done
	case !v.now.Before(v.due):
		verdict = v.examine(socket, need)
	}
	*m = 0
	if verdict == Again {
		*m = listed
	}
	return verdict
}

func (v *Visit) examine(socket net.Conn, need Need) Verdict {
	w := v.watchdog
	s, ok := w.silenceOf(socket)
	switch {
	case !ok:
		return Done
	case s.Unanswered >= minUnanswered && s.Length >= w.timeout:
		return Vanished
	case need == UntilDelivered && !s.Undelivered:
		return Done
	}
	v.due = v.now.Add(w.timeout - s.Length)
	return Again
}

// Discard makes the close of a vanished client's socket free its undelivered data immediately.
func Discard(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // if this fails, the socket is already closed
	}
}
