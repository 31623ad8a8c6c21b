package keeper

import (
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/limits"
)

// intake lets any goroutine put events into the keeper's [limits.Inbox]. The actor's mailbox is a
// FIFO queue, so events whose number grows with the load must not pass through it. It gets one
// inboxReady message for all of them.
type intake struct {
	clock func() time.Duration

	mu       sync.Mutex
	inbox    limits.Inbox
	tell     func(Msg) error // sends to the keeper's mailbox
	notified bool            // an inboxReady message is in the mailbox
}

func newIntake(clock func() time.Duration) *intake {
	return &intake{clock: clock, tell: func(Msg) error { return actor.ErrStopped }}
}

// connect sets the function that sends to the keeper's mailbox.
func (in *intake) connect(tell func(Msg) error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.tell = tell
	in.notify()
}

// put adds an event, and wakes the keeper.
func (in *intake) put(e limits.Event) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.inbox.Put(in.clock(), e)
	in.notify()
}

func (in *intake) notify() {
	if !in.notified && in.inbox.Len() > 0 {
		in.notified = in.tell(inboxReady{}) == nil // on failure, the next event retries
	}
}

// acknowledge records that the keeper has received inboxReady.
func (in *intake) acknowledge() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.notified = false
}

// take adds the keeper's own events to the inbox. It returns the current time, and the next batch of events or nil. If
// events remain, it wakes the keeper again.
func (in *intake) take(own ...limits.Event) (time.Duration, limits.Event) {
	in.mu.Lock()
	defer in.mu.Unlock()
	now := in.clock()
	for _, e := range own {
		in.inbox.Put(now, e)
	}
	batch := in.inbox.Take(now)
	in.notify()
	return now, batch
}

// toMailbox sends m to the keeper's mailbox.
func (in *intake) toMailbox(m Msg) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.tell(m)
}

func (in *intake) len() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.inbox.Len()
}

// Deliver passes m to the keeper without blocking. Unlike Ref.Tell, it lets renewals overtake other
// messages, so use it for Received, Hint and Peers. The error is that of Ref.Tell.
func (s *Registry) Deliver(m Msg) error {
	if e := s.eventOf(m); e != nil {
		s.intake.put(e)
		return nil
	}
	return s.intake.toMailbox(m)
}

// Queued returns the number of events that wait for the keeper outside its mailbox.
func (s *Registry) Queued() int { return s.intake.len() }

// eventOf converts m to a node event. It returns nil if the keeper itself must handle m, as it must
// a relayed call or an invalid message.
func (s *Registry) eventOf(m Msg) limits.Event {
	switch m := m.(type) {
	case Peers:
		return limits.Peers(m)
	case Hint:
		spare, needs := limits.Counts{}, make(map[string]limits.Need, len(m.Status))
		for b, st := range m.Status {
			if st.Spare > 0 {
				spare[b] = st.Spare
			}
			needs[b] = st.need()
		}
		return limits.Hint{From: m.From, Spare: spare, Needs: needs, Partial: m.Partial}
	case Received:
		if len(m.Bytes) > 0 && m.Bytes[0] == tagMsg {
			e, _ := s.decode(m.From, m.Bytes[1:]) // on failure e is nil, so m goes to the keeper, which logs the error
			return e
		}
	}
	return nil
}

// decode converts a peer's encoded limits.Msg to a node event, and counts borrowed slots.
func (s *Registry) decode(from limits.Process, body []byte) (limits.Event, error) {
	msg, err := limits.DecodeMsg(body)
	if err != nil {
		return nil, err
	}
	if l, ok := msg.(limits.Lend); ok && l.Try == 0 {
		s.borrowed.Add(uint64(max(l.N, 0)))
	}
	return limits.Received{From: from, Msg: msg}, nil
}
