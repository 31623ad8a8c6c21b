package gossip

import (
	"sync"
	"time"
)

// outbox is the send queue for one peer. Urgent messages go first, and have their own limits, so
// that other messages can neither delay them nor crowd them out. An empty outbox holds no buffer.
type outbox struct {
	mu             sync.Mutex
	urgent, normal lane
	// ready has capacity 1, and is signaled while messages are queued.
	ready chan struct{}
}

// lane is a FIFO queue of messages.
type lane struct {
	msgs  []outgoing
	bytes int
}

type outgoing struct {
	msg []byte
	at  time.Time // when it was queued; zero means no message
}

func newOutbox() *outbox { return &outbox{ready: make(chan struct{}, 1)} }

// push adds a message unless its lane is full.
func (o *outbox) push(m outgoing, urgent bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	l := &o.normal
	if urgent {
		l = &o.urgent
	}
	if len(l.msgs) >= queueMessages || l.bytes+len(m.msg) > queueBytes {
		return false
	}
	l.msgs = append(l.msgs, m)
	l.bytes += len(m.msg)
	o.signal()
	return true
}

// pop removes and returns the oldest urgent message or, if there is none, the oldest message.
func (o *outbox) pop() (m outgoing, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	l := &o.urgent
	if len(l.msgs) == 0 {
		l = &o.normal
	}
	if len(l.msgs) == 0 {
		return outgoing{}, false
	}
	m = l.msgs[0]
	l.msgs[0] = outgoing{}
	l.bytes -= len(m.msg)
	l.msgs = l.msgs[1:]
	if len(l.msgs) == 0 {
		l.msgs = nil
	}
	if len(o.urgent.msgs)+len(o.normal.msgs) > 0 {
		o.signal()
	}
	return m, true
}

func (o *outbox) signal() {
	select {
	case o.ready <- struct{}{}:
	default:
	}
}

func (o *outbox) len() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.urgent.msgs) + len(o.normal.msgs)
}
