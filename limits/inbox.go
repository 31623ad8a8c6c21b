package limits

import "time"

// Inbox holds the events that wait for a [Node], and decides their order. Renewals never wait
// behind other events, and a backlog makes each event cheaper to handle instead of more expensive.
// The zero Inbox is empty. It is not safe for concurrent use.
type Inbox struct {
	lanes  [laneCount][]*queuedEvent
	latest map[subject]*queuedEvent // the queued events that a later one replaces
}

// lane is a FIFO queue of an Inbox. A batch has the events of earlier lanes first.
type lane int

const (
	laneSession  lane = iota // ledger replies, witness messages, timers and commands
	laneLoans                // messages about loans that exist, which connections depend on
	laneReports              // usage, gossip and nudges
	laneRequests             // requests for new loans
	laneCount
)

const (
	// maxPerBatch limits the events of each lane in a batch, except for laneSession.
	maxPerBatch = 64
	// maxQueued is the length at which a lane drops messages from peers, as a network might.
	maxQueued = 16 << 10
)

type queuedEvent struct {
	event   Event
	at      time.Duration
	subject subject
}

// subject identifies the events of which only the latest matters. Other events have the zero value.
type subject struct{ kind, name string }

// batch is a series of events that a node applies in one Step.
type batch []Event

func (batch) event() {}

func classify(e Event) (lane, subject) {
	switch e := e.(type) {
	case Tick:
		return laneSession, subject{kind: "tick"}
	case Peers:
		return laneSession, subject{kind: "peers"}
	case Usage:
		return laneReports, subject{"usage", e.Bucket}
	case Hint:
		return laneReports, subject{"hint", string(e.From)}
	case Received:
		switch m := e.Msg.(type) {
		case Lend, Return:
			return laneLoans, subject{}
		case Borrow:
			if m.Again {
				return laneLoans, subject{}
			}
			return laneRequests, subject{}
		case Nudge:
			return laneReports, subject{"nudge", m.Buckets[0]}
		}
	}
	return laneSession, subject{}
}

// Put adds an event that arrived at the given time.
func (in *Inbox) Put(now time.Duration, e Event) {
	r, _ := e.(Received)
	nudge, ok := r.Msg.(Nudge)
	if !ok {
		in.add(now, e)
		return
	}
	for i := range nudge.Buckets { // one event per bucket, so that the nudges of all peers merge
		in.add(now, Received{r.From, Nudge{nudge.Buckets[i : i+1]}})
	}
}

func (in *Inbox) add(now time.Duration, e Event) {
	l, about := classify(e)
	if q := in.latest[about]; q != nil {
		if h, ok := e.(Hint); ok {
			e = h.after(q.event.(Hint))
		}
		q.event = e // it keeps its position, so that frequent reports are not starved
		return
	}
	if _, fromPeer := e.(Received); fromPeer && len(in.lanes[l]) >= maxQueued {
		return
	}
	q := &queuedEvent{e, now, about}
	in.lanes[l] = append(in.lanes[l], q)
	if about != (subject{}) {
		if in.latest == nil {
			in.latest = map[subject]*queuedEvent{}
		}
		in.latest[about] = q
	}
}

// Take removes the next batch of events, and returns it as one event for [Node.Step]. It returns
// nil if there is none. A batch has all waiting renewals, and a limited number of other events.
//
// Pass the same time to Step. A ledger call then counts as slow only if its reply had not arrived
// by that time.
func (in *Inbox) Take(now time.Duration) Event {
	for q := in.lanes[laneRequests]; len(q) > 0 && now-q[0].at > lendTimeout; q = in.lanes[laneRequests] {
		in.pop(laneRequests) // the borrower has stopped waiting for the reply
	}
	var out batch
	for l := range laneCount {
		for n := 0; len(in.lanes[l]) > 0 && (l == laneSession || n < maxPerBatch); n++ {
			out = append(out, in.pop(l))
		}
	}
	if out == nil {
		return nil
	}
	return out
}

func (in *Inbox) pop(l lane) Event {
	q := in.lanes[l][0]
	in.lanes[l][0] = nil
	in.lanes[l] = in.lanes[l][1:]
	delete(in.latest, q.subject)
	return q.event
}

// Len returns the number of waiting events.
func (in *Inbox) Len() int {
	n := 0
	for _, l := range in.lanes {
		n += len(l)
	}
	return n
}
