package limits

import (
	"fmt"
	"time"
)

// This file simulates a node's keeper: it takes batches from the same Inbox as the real one, and
// needs CPU time for each.

// The CPU time that a keeper needs.
const (
	costPerMessage = 20 * time.Microsecond // for each event and each effect
	costPerBucket  = time.Microsecond      // for each bucket, in each step
)

// step gives the keeper an event.
func (p *proc) step(e Event) {
	if !p.alive || p.left {
		return
	}
	if p.h.w.steps != nil {
		p.h.w.steps[fmt.Sprintf("%T", e)]++
	}
	p.inbox.Put(p.h.clock(), e)
	p.work()
}

// work handles batches until the inbox is empty or the keeper must wait for the CPU.
func (p *proc) work() {
	for p.alive && !p.busy {
		now := p.h.clock()
		events, ok := p.inbox.Take(now).(batch)
		if !ok {
			return
		}
		effects := p.node.Step(now, events)
		for _, x := range effects {
			p.do(x)
		}
		p.checkAfter(events)
		p.setTimer()
		p.spend(time.Duration(len(events)+len(effects))*costPerMessage + time.Duration(len(p.govs))*costPerBucket)
	}
}

// spend keeps the keeper busy until it has had the given CPU time.
func (p *proc) spend(cost time.Duration) {
	if share := p.h.w.cpu; share > 0 {
		p.busy = true
		p.later(time.Duration(float64(cost)/share), func() {
			p.busy = false
			p.work()
		})
	}
}

// setTimer schedules the node's next Tick, unless an earlier one is scheduled.
func (p *proc) setTimer() {
	at := p.node.Wake()
	if p.wakeAt != 0 && at >= p.wakeAt {
		return
	}
	p.wakeAt = at
	p.later(max(at-p.h.clock(), time.Millisecond), func() {
		if p.wakeAt == at {
			p.wakeAt = 0
			p.step(Tick{})
		}
	})
}

// checkAfter checks the invariants that the events may have affected.
func (p *proc) checkAfter(events batch) {
	if p.h.w.checksOnlyLimit {
		return
	}
	p.checkResting()
	for _, e := range events {
		switch e := e.(type) {
		case Answer:
			p.checkSlotCount()
		case Received:
			if _, lend := e.Msg.(Lend); lend {
				p.h.w.checkLoans()
			}
		}
	}
}
