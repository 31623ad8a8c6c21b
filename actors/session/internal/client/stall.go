package client

import (
	"time"

	"sluice.internal/sluice.git/tds"
)

// A client is stalled while the node waits for the rest of its request and nothing arrives. Any data
// restarts the clock. Time in the queue, and time in which the server does not read, do not count, because
// the client does not cause them. A client is also stalled while it accepts no more of its response.

// input is the Input of a Wire. It measures how long each read waits for the client.
type input struct{ w *Wire }

func (in input) Buffered() []byte { return in.w.stream.Buffered() }

func (in input) Take(n int) { in.w.stream.Take(n) }

func (in input) Next() (tds.Header, []byte, error) {
	defer in.w.endStall()
	return in.w.stream.Await(in.w.beginStall)
}

func (w *Wire) beginStall() { w.stalledAt.Store(int64(max(w.profile.Age(), 1))) }

func (w *Wire) endStall() {
	if w.stalledAt.Load() != 0 { // a load is much cheaper than a store, and the value is almost always 0
		w.stalledAt.Store(0)
	}
}

// stalledFor returns how long the client has been stalled, 0 if it is not.
func (w *Wire) stalledFor(now time.Duration) time.Duration {
	if at := time.Duration(w.stalledAt.Load()); at != 0 {
		return max(now-at, 0)
	}
	return 0
}

// beginWrite records and returns the start time of a write, as the connection's age in
// milliseconds. The value wraps around and is never 0.
func (w *Wire) beginWrite() (at uint32) {
	at = max(uint32(w.profile.Age().Milliseconds()), 1)
	w.writingAt.Store(at)
	return at
}

// endWrite clears writingAt, unless a write of the next response has already replaced it.
func (w *Wire) endWrite(at uint32) { w.writingAt.CompareAndSwap(at, 0) }

// writeBlockedFor returns how long the current write has waited for the client to read, or 0 if no
// write is waiting. A MARS client may leave one result unread while it works on others. So progress
// on any of its other requests restarts the clock.
func (w *Wire) writeBlockedFor(now time.Duration) time.Duration {
	at := w.writingAt.Load()
	if at == 0 {
		return 0
	}
	blocked := time.Duration(max(int32(uint32(now.Milliseconds())-at), 0)) * time.Millisecond
	return min(blocked, w.profile.loadHandshake().lane.OthersIdleFor())
}
