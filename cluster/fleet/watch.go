package fleet

import (
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/limits"
)

// A state file from another boot does not prove that its process has ended: the file may be on a copy of the
// disk of a machine that still runs. So its sessions are watched before they are ended.

// sessionWatch decides whether the processes of some ledger sessions still run. It judges processes rather
// than sessions, because a process that was fenced continues with a new session, and ends the old one itself.
type sessionWatch struct {
	period  time.Duration           // how long the ledger must show no renewal
	running map[limits.Process]bool // has each watched process; true once it has renewed a session

	last  *limits.Reply // the previous reply to List; nil if that call failed
	quiet time.Duration // for how long the ledger has answered without interruption
	beats map[heardBeat]uint64
}

// heardBeat identifies the heartbeats of a session as one peer reports them. Peers are not compared with each
// other, because a peer may have missed the last heartbeats of a dead process.
type heardBeat struct {
	from    limits.Process
	session limits.Session
}

func newSessionWatch(r watchRecord) *sessionWatch {
	w := &sessionWatch{period: r.Period, running: map[limits.Process]bool{}, beats: map[heardBeat]uint64{}}
	for _, s := range r.Sessions {
		w.running[s.Process()] = false
	}
	return w
}

// recordList takes the ledger's reply to a List, or an empty reply if the call failed. pause is the time between
// the end of the previous call and the start of this one.
//
// The period starts again after a failure, because a running process could not renew its session then either.
// It also starts again in a new epoch, where renewals are counted from zero.
func (w *sessionWatch) recordList(r limits.Reply, pause time.Duration) {
	last := w.last
	w.last = nil
	if r.Status == limits.OK {
		w.last = &r
	}
	if last == nil || w.last == nil || last.Epoch != r.Epoch {
		w.quiet = 0
		return
	}
	w.quiet += pause
	for s, state := range r.Sessions {
		if state.Renewals > last.Sessions[s].Renewals {
			w.markRunning(s)
		}
	}
}

// recordHeartbeats takes the heartbeat numbers from a peer's message. They reveal a process that reaches
// only its witnesses.
func (w *sessionWatch) recordHeartbeats(m peerHeartbeats) {
	for s, seq := range m.latest {
		key := heardBeat{m.from, s}
		before, heard := w.beats[key]
		if heard && seq > before {
			w.markRunning(s)
		}
		w.beats[key] = max(seq, before)
	}
}

func (w *sessionWatch) markRunning(s limits.Session) {
	if _, watched := w.running[s.Process()]; watched {
		w.running[s.Process()] = true
	}
}

// isRunning reports whether the process of s was seen to renew a session.
func (w *sessionWatch) isRunning(s limits.Session) bool { return w.running[s.Process()] }

// hasSilent reports whether a watched process has renewed no session so far.
func (w *sessionWatch) hasSilent() bool {
	return slices.Contains(slices.Collect(maps.Values(w.running)), false)
}

// finished reports whether each watched process is known to run, or was silent for the whole period.
func (w *sessionWatch) finished() bool {
	return !w.hasSilent() || w.last != nil && w.quiet >= w.period
}

// peerHeartbeats are the latest heartbeat numbers that a peer knows.
type peerHeartbeats struct {
	from   limits.Process
	latest map[limits.Session]uint64
}

// heartbeatFeed passes the heartbeat numbers in peers' messages to the watches in progress. Without a watch,
// it decodes nothing.
type heartbeatFeed struct {
	mu      sync.Mutex
	watches []chan peerHeartbeats
}

// heartbeatBacklog is how many messages wait for a watch while it calls the ledger.
const heartbeatBacklog = 256

func (h *heartbeatFeed) subscribe() (messages <-chan peerHeartbeats, unsubscribe func()) {
	c := make(chan peerHeartbeats, heartbeatBacklog)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.watches = append(h.watches, c)
	return c, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.watches = slices.DeleteFunc(slices.Clone(h.watches), func(other chan peerHeartbeats) bool { return other == c })
	}
}

func (h *heartbeatFeed) receive(from limits.Process, msg []byte) {
	h.mu.Lock()
	watches := h.watches
	h.mu.Unlock()
	if len(watches) == 0 {
		return
	}
	m := peerHeartbeats{from, keeper.Heartbeats(msg)}
	if len(m.latest) == 0 {
		return
	}
	for _, c := range watches {
		select {
		case c <- m:
		default: // the watch asks the witnesses again
		}
	}
}

// askWitnessesForHeartbeats asks the other witnesses for their latest heartbeats. The replies arrive in f.heartbeats.
func (f *Fleet) askWitnessesForHeartbeats() {
	for _, p := range f.livePeers() {
		if slices.Contains(f.params.Witnesses, p.Name()) {
			f.sendRenewal(p, keeper.AskHeartbeats())
		}
	}
}
