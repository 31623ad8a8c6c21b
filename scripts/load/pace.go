package load

import (
	"time"
)

// pace schedules the start times of a client's operations.
type pace struct {
	next     time.Time
	interval time.Duration // 0: as soon as possible
	eager    int           // operations left before the interval applies
}

// unpaced reports whether the next operation starts as soon as it can.
func (p *pace) unpaced() bool { return p.interval == 0 || p.eager > 0 }

// nextStart returns the next operation's scheduled start. Slow operations do not shift the schedule,
// which would hide their latency (coordinated omission).
func (p *pace) nextStart(now time.Time) time.Time {
	if p.interval == 0 {
		return now
	}
	if p.eager > 0 {
		p.eager--
		p.next = now.Add(p.interval)
		return now
	}
	t := p.next
	p.next = t.Add(p.interval)
	return t
}
