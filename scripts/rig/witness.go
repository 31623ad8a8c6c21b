package rig

import (
	"time"

	"sluice.internal/sluice.git/sandbox"
)

// Witness tracks every change of the connection counts of one server. It belongs
// to one goroutine.
type Witness struct {
	Meter  Meter
	Missed int // polls that were too late to see every event

	server *Server
	last   sandbox.Event // the latest event processed
}

// NewWitness returns a witness of a server, given its bucket and connection limit. Earlier
// events are ignored.
func NewWitness(s *Server, bucket, limit int) *Witness {
	w := &Witness{server: s, Meter: Meter{Bucket: bucket, Limit: limit}}
	if events := s.Events(); len(events) > 0 {
		w.last = events[len(events)-1]
	}
	return w
}

// LookEvery is how often to call Witness.Look so that the server's event buffer does not overflow.
// The server records every change between two calls, so even a shorter overrun is detected.
const LookEvery = 15 * time.Millisecond

// Look processes the events since the last call, and returns the server's current session count.
func (w *Witness) Look() (sessions int) {
	stats := w.server.Stats() // also removes closed connections from the counts
	fresh, complete := eventsAfter(w.server.Events(), w.last)
	if !complete && len(fresh) == keepEvents { // with fewer events, none has been dropped
		w.Missed++
	}
	for _, e := range fresh {
		w.Meter.Observe(w.server.Base.Add(e.At), e.Connections, e.Sessions)
		w.last = e
	}
	if len(fresh) == 0 {
		// Stats has removed any closed connections, and there is no new event. The last event's counts
		// are therefore still current: record them again.
		w.Meter.Observe(time.Now(), w.last.Connections, w.last.Sessions)
	}
	return stats.Sessions
}

// eventsAfter returns the events that follow last, and whether last is still in the list.
func eventsAfter(events []sandbox.Event, last sandbox.Event) ([]sandbox.Event, bool) {
	for i := len(events) - 1; i >= 0; i-- {
		if events[i] == last {
			return events[i+1:], true
		}
		if events[i].At < last.At {
			return events[i+1:], true
		}
	}
	return events, false
}
