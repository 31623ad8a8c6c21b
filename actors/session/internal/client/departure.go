package client

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/phase"
)

// A client that is to pass to another process is first stopped. Stopping is like parking, but the poller does
// not watch the socket: the client is idle, no goroutine reads it, and none of its input is buffered. Only
// Resume or Depart ends that state.

// departure is the stage that a client has reached in its transfer to another process.
type departure uint8

const (
	staying       departure = iota
	stopRequested           // the client stops when it is next parked, if Collector.Reserve allows it
	stopped                 // the Collector has the client
	departed                // the socket no longer belongs to the Conn
)

// ErrDeparted ends the session of a client that another process serves from now on.
var ErrDeparted = errors.New("the client has passed to another process")

// Collector takes the clients that stop after StopSoon.
type Collector interface {
	// Reserve reports whether another client may be stopped. If so, Collect must follow. It is called with
	// the connection's lock held, and must not block.
	Reserve() bool
	// Collect takes a stopped client. It may block.
	Collect(c *Conn)
}

// SetCollector replaces the Collector, which may be nil.
func (h *Host) SetCollector(c Collector) { h.collector.Store(&c) }

// mayStop reports whether the client is idle, and has no backend or may be able to release it. The
// caller must hold mu.
func (c *Conn) mayStop() bool {
	switch {
	case c.phase != phase.Idle, c.parking.departure > stopRequested, c.isEnding():
		return false
	case c.tran.state() == OpenTransaction:
		return c.obstacle.Temporary()
	}
	return !c.Pins.Any()
}

func (c *Conn) isEnding() bool { return c.cause != nil || c.gone || c.drain.Active() }

// StopSoon stops a parked client now, and returns true: the caller must then call Collect.
// For any other client it returns false, and the client is passed to the Collector as soon as it can stop.
func (c *Conn) StopSoon() bool {
	otherStreams := c.Lane().Busy()
	c.mu.Lock()
	c.parking.departure = max(c.parking.departure, stopRequested)
	due := c.mayStop() && !otherStreams
	now, ticket := due && c.parking.parked, c.parking.ticket
	if now {
		c.stop()
	} else if due {
		c.parking.request(c.socket)
	}
	c.mu.Unlock()
	if now {
		c.host.Poller.Remove(ticket)
	}
	return now
}

func (c *Conn) stop() {
	c.parking.cancel(c.socket)
	c.parking.leave()
	c.parking.departure = stopped
}

// stopIfWanted gives a client that is about to be parked to the Collector, and reports whether it did.
func (c *Conn) stopIfWanted() bool {
	collector := c.host.collector.Load()
	if collector == nil { // SetCollector has never been called
		return false
	}
	c.mu.Lock()
	if *collector == nil {
		c.parking.departure = staying
	}
	stops := c.parking.departure == stopRequested && c.mayStop() && (*collector).Reserve()
	if stops {
		c.stop()
	}
	c.mu.Unlock()
	if stops {
		(*collector).Collect(c)
	}
	return stops
}

// Awaits reports whether the Collector would take a client as soon as it has no pin.
func (h *Host) Awaits(c *Conn) bool {
	if collector := h.collector.Load(); collector == nil || *collector == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.parking.departure == stopRequested
}

// IdleFor returns how long an idle client has been idle.
func (c *Conn) IdleFor() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Age() - c.phaseStart
}

// Sockets returns the client's socket, and the TLS connection over it if this process has one.
func (c *Conn) Sockets() (socket, secure net.Conn) {
	stream := c.Wire.stream.Attached()
	if lane := c.Lane(); lane != nil {
		stream = lane.Conn
	}
	if _, ok := stream.(*tls.Conn); !ok {
		return c.socket, nil
	}
	return c.socket, stream
}

// Resume restarts reading from a stopped client. If again is set, the client stops after its next response.
func (c *Conn) Resume(again bool) {
	c.mu.Lock()
	c.parking.departure = staying
	if again {
		c.parking.departure = stopRequested
	}
	c.mu.Unlock()
	c.StartReading()
}

// Depart ends the session of a stopped client, and leaves its socket open. If anything has happened to
// the session since the given service exported it, Depart resumes the client instead, and returns false.
func (c *Conn) Depart(exported Service) bool {
	c.mu.Lock()
	intact := c.phase == phase.Idle && c.service == exported && !c.isEnding()
	if intact {
		c.parking.departure = departed
		c.cause = ErrDeparted
		c.setPhase(phase.Done, c.Age())
	}
	c.mu.Unlock()
	if intact {
		c.Close(bucket.Unused, ErrDeparted)
	} else {
		c.Resume(false)
	}
	return intact
}

// claimSocket reports whether the caller may close the socket. If so, the client can no longer depart.
func (c *Conn) claimSocket() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parking.departure == stopped {
		c.gone = true
	}
	return c.parking.departure != departed
}
