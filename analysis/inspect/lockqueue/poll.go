package lockqueue

import (
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/analysis/inspect/lockqueue/policy"
)

// candidate is a blocked request that might be set aside.
type candidate struct {
	run  *Run
	sent time.Time
}

// poll asks the server once, unless no answer could change anything, and acts on the answer.
func (q *Queue) poll() {
	began := time.Now()
	conns, err := q.options.List(q.ctx)
	if err == nil && (q.isActive() || mayHaveQueue(conns, began)) {
		var a *blocking.Answer
		if a, err = q.options.Ask(q.ctx); a != nil {
			began = a.AskedAt // without the wait for the connection
			q.apply(a, conns)
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if err != nil {
		q.policy.EndLines()
		q.release(now)
	}
	q.polling = false
	q.nextPoll = now.Add(now.Sub(began)) // a slow query leaves half of the connection's time to inspection
}

// mayHaveQueue reports whether a request has run long enough to be set aside, and another could remain for it.
func mayHaveQueue(conns []Conn, now time.Time) bool {
	return len(conns) > 1 && slices.ContainsFunc(conns, func(c Conn) bool {
		s := c.Run.state()
		return s.runner != nil && now.Sub(s.sent) >= policy.MinWait
	})
}

func (q *Queue) apply(a *blocking.Answer, conns []Conn) {
	waiters, candidates := q.waitersOf(a, conns)
	for _, t := range q.observe(a, waiters) {
		if c := candidates[t]; !c.run.offerSentAt(c.sent, t) {
			t.Leave()
		}
	}
}

// observe returns the requests to cancel.
func (q *Queue) observe(a *blocking.Answer, waiters []policy.Waiter[*Ticket]) []*Ticket {
	hasRoom := q.hasRoom()
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.answeredAt, q.scope = now, a.Scope
	cancel := q.policy.Observe(policy.Observation[*Ticket]{Waiters: waiters, Sessions: a, Short: q.isShort(now), HasRoom: hasRoom}, now)
	for _, t := range cancel {
		t.mayReturn.Store(false)
	}
	q.release(now)
	return cancel
}

// waitersOf matches an answer with the connections. A wait belongs to a request only if that was sent before the
// query, and is still running after it.
func (q *Queue) waitersOf(a *blocking.Answer, conns []Conn) (waiters []policy.Waiter[*Ticket], candidates map[*Ticket]candidate) {
	candidates = map[*Ticket]candidate{}
	for _, c := range conns {
		block, blocked := a.BlockOf(c.SPID)
		if !blocked || !a.Scope.Covers(c.Address, c.Database) {
			continue
		}
		w := policy.Waiter[*Ticket]{Block: block, SPID: c.SPID, Arrived: a.AskedAt.Add(-block.Waited)}
		switch s := c.Run.state(); {
		case s.sent.After(a.AskedAt), s.runner == nil && s.ticket.isAside():
			continue // the wait is over, or is being canceled
		case s.runner != nil:
			w.Request = s.ticket
			w.Arrived = s.arrived
			w.Running = a.AskedAt.Sub(s.sent)
			if w.Request == nil || w.Request.queue != q { // a client can move to another bucket
				w.Request.Leave()
				w.Request = NewTicket()
				w.Request.queue = q
			}
			candidates[w.Request] = candidate{c.Run, s.sent}
		}
		waiters = append(waiters, w)
	}
	return waiters, candidates
}
