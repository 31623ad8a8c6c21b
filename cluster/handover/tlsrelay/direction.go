package tlsrelay

import (
	"net"
	"sync"

	"sluice.internal/sluice.git/internal/netio/idle"
)

// direction is one direction of a pipe. Until it ends, it either runs on one goroutine or is parked,
// without a goroutine or buffer.
type direction struct {
	run func()

	mu     sync.Mutex
	parked bool
	ticket idle.Ticket
}

// park makes the direction run again when source is readable. It returns false if the caller must
// go on reading, because source is closed or this system has no poller.
func (d *direction) park(poller *idle.Poller, source net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ticket, d.parked = poller.Add(source, idle.Readable, d)
	return d.parked
}

// Happened implements idle.Owner.
func (d *direction) Happened() { d.wake() }

// wake runs the direction if it is parked, and returns its last registration with the poller.
func (d *direction) wake() idle.Ticket {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.parked {
		d.parked = false
		go d.run()
	}
	return d.ticket
}
