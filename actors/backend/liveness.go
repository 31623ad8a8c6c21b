package backend

import (
	"net"
	"sync/atomic"
	"time"
)

// A server whose host has vanished sends neither a FIN nor an RST. It is recognized by its TCP
// stack, which acknowledges data and probes however slow a query is, and whether or not SQL Server
// reads its socket.
//
// TCP_USER_TIMEOUT is not used for this. Linux also applies it to a peer that answers every probe
// with a zero window, so it would abort a bulk load that waits for a lock. It also destroys the
// socket, after which nothing shows that the server may still have the connection (see Ending).

const minKeepAliveProbes = 10

// probeAfter is how long a connection may be silent before keep-alive probes begin.
func (t *Target) probeAfter() time.Duration {
	return max((t.DeadServerTimeout / 3).Truncate(time.Second), time.Second)
}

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

// silence describes how long a peer has been unresponsive, according to the operating system.
type silence struct {
	length time.Duration // time since the peer's last packet
	// unanswered means that several packets in a row got no acknowledgement. Silence alone proves
	// nothing: probes of a zero window can be minutes apart.
	unanswered bool
}

// watchdog aborts a connection whose peer has stopped acknowledging packets.
type watchdog struct {
	tcp     socket
	timeout time.Duration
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
	w := &watchdog{tcp: c.tcp, timeout: t.DeadServerTimeout, maxHealthySilence: t.probeAfter() + time.Second}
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
	s, ok := silenceOf(w.tcp)
	if !ok || w.onDead.Load() == nil {
		return
	}
	w.suspect.Store(s.unanswered)
	if !s.unanswered || s.length < w.timeout {
		w.timer.Reset(max(w.maxHealthySilence-s.length, time.Second/2))
	} else if onDead := w.onDead.Swap(nil); onDead != nil {
		(*onDead)()
	}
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
	s, _ := silenceOf(w.tcp)
	return s.unanswered
}
