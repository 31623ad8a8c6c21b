package backend

import (
	"net"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/internal/netio/liveness"
)

// A server whose host has vanished is recognized by its TCP stack (package liveness). TCP_USER_TIMEOUT would also
// destroy the socket, after which nothing shows that the server may still have the connection (see Ending).

const (
	minKeepAliveProbes = 10
	// maxSuspectAfter is the default of pool.dead_server_timeout.
	maxSuspectAfter = 12 * time.Second
)

// SuspectAfter is how long a server may be silent before the pool looks for its successor; 0 means never. That
// search disconnects no client, so it does not wait for a long DeadServerTimeout.
func (t *Target) SuspectAfter() time.Duration { return min(t.DeadServerTimeout, maxSuspectAfter) }

// probeAfter is how long a connection may be silent before keep-alive probes begin.
func (t *Target) probeAfter() time.Duration { return thirdOf(t.SuspectAfter()) }

// maxBackoff limits the interval of retransmissions. The system's own timeout is a multiple of that interval, so the
// limit must grow with DeadServerTimeout. Otherwise the system would drop the connection before the watchdog fires.
func (t *Target) maxBackoff() time.Duration { return thirdOf(t.DeadServerTimeout) }

func thirdOf(d time.Duration) time.Duration { return max((d / 3).Truncate(time.Second), time.Second) }

// systemTimeout returns how long the operating system must keep a connection whose server sends no
// packets. The slot is freed as soon as the system drops the connection, so the server must have
// dropped it by then. The timeout is therefore at least ServerKeepAlive. It also exceeds
// DeadServerTimeout, so that a watchdog fires first.
func (t *Target) systemTimeout() time.Duration {
	return max(t.ServerKeepAlive, t.DeadServerTimeout+minKeepAliveProbes*time.Second)
}

func (t *Target) keepAliveConfig() net.KeepAliveConfig {
	if t.DeadServerTimeout <= 0 {
		return net.KeepAliveConfig{Enable: t.KeepAlive > 0, Idle: t.KeepAlive, Interval: time.Second, Count: minKeepAliveProbes}
	}
	probing := int((t.systemTimeout() - t.probeAfter() + time.Second - 1) / time.Second)
	interval := (probing + maxKeepAliveProbes - 1) / maxKeepAliveProbes
	return net.KeepAliveConfig{Enable: true, Idle: t.probeAfter(), Interval: time.Duration(interval) * time.Second, Count: (probing + interval - 1) / interval}
}

// unanswered reports whether several packets in a row got no acknowledgement.
func unanswered(s liveness.Silence) bool { return s.Unanswered >= 2 }

// watchdog aborts a connection whose peer has stopped acknowledging packets.
type watchdog struct {
	tcp     socket
	timeout time.Duration
	// After suspectAfter without an acknowledgement, the entry tells the census that the server is unreachable.
	suspectAfter time.Duration
	entry        *census.Entry
	// maxHealthySilence is the longest silence of a healthy peer with an open receive window.
	maxHealthySilence time.Duration
	timer             *time.Timer
	onDead            atomic.Pointer[func()] // nil once the watchdog is stopped
	suspect           atomic.Bool            // the last check found unanswered packets
}

// startWatchdog starts the watchdog of a new connection, if the target and the system allow one.
func (c *closer) startWatchdog(t *Target) {
	if !tuneTimeouts(c.tcp, t) {
		return
	}
	w := &watchdog{
		tcp: c.tcp, timeout: t.DeadServerTimeout, suspectAfter: t.SuspectAfter(), entry: c.entry,
		maxHealthySilence: t.probeAfter() + time.Second,
	}
	servers, address := t.Servers, t.Address // copied, so that the watchdog does not retain a request and its login through t.Progress
	onDead := func() {
		servers.emit(Event{Kind: Unresponsive, From: address})
		c.abort()
	}
	w.onDead.Store(&onDead)
	w.timer = time.AfterFunc(time.Hour, w.check)
	c.watchdog = w
	w.timer.Reset(w.maxHealthySilence)
}

func (w *watchdog) check() {
	s, ok := liveness.Of(w.tcp)
	if !ok || w.onDead.Load() == nil {
		return
	}
	wasSuspect := w.suspect.Swap(unanswered(s))
	if unanswered(s) && s.Length >= w.timeout {
		if onDead := w.onDead.Swap(nil); onDead != nil {
			(*onDead)()
		}
		return
	}
	if wasSuspect || unanswered(s) { // a healthy connection takes no lock
		w.entry.SetUnreachable(unanswered(s) && s.Length >= w.suspectAfter, time.Now())
	}
	w.timer.Reset(max(w.maxHealthySilence-s.Length, time.Second/2))
}

// wrap replaces the dead-peer handler with f, which receives the previous
// handler.
func (w *watchdog) wrap(f func(previous func())) {
	if w == nil {
		return
	}
	if previous := w.onDead.Load(); previous != nil {
		next := func() { f(*previous) }
		w.onDead.CompareAndSwap(previous, &next)
	}
}

func (w *watchdog) stop() {
	if w != nil {
		w.onDead.Store(nil)
		w.timer.Stop()
	}
}

// missedProbes reports whether the peer has missed keep-alive probes. Such a connection should get
// no request: an unsent request can wait for another connection, but a sent one can only fail.
func (w *watchdog) missedProbes() bool {
	if w == nil || !w.suspect.Load() {
		return false
	}
	s, _ := liveness.Of(w.tcp)
	return unanswered(s)
}
