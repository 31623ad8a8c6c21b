package client

import (
	"errors"
	"net"
	"os"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/phase"
	"sluice.internal/sluice.git/actors/session/internal/stack"
	"sluice.internal/sluice.git/internal/netio/idle"
)

// parking is the state of a connection that gives up its goroutine while its client is idle. A
// poller then waits for the client. It is guarded by the connection's mu.
type parking struct {
	requested         bool  // a past read deadline makes the reading goroutine exit
	listedInParker    bool  // the Parker visits the connection
	earlyParkingsLeft uint8 // number of further requests after which the client is parked at once
	woken             bool  // unpark was called while the reading goroutine was still exiting
	parked            bool  // no goroutine reads the client
	departure         departure
	ticket            idle.Ticket // the registration with the poller; valid while parked is set
}

// earlyParkings is the number of requests, after a long idle time, that are each followed by immediate
// parking. It is enough for the requests that a driver sends for one call, and small enough to cost little if
// the client has become busy.
const earlyParkings = 6

// noteRequest records the idle time before a request. after is the Parker's delay.
func (k *parking) noteRequest(pause, after time.Duration) {
	if after > 0 && pause >= after {
		k.earlyParkingsLeft = earlyParkings
	} else if k.earlyParkingsLeft > 0 {
		k.earlyParkingsLeft--
	}
}

// request makes the reading goroutine exit, unless a message arrives first.
func (k *parking) request(socket net.Conn) {
	k.requested = true
	_ = socket.SetReadDeadline(time.Unix(1, 0))
}

// Park makes the connection give up its goroutine if the client has been idle for the given duration.
func (c *Conn) Park(now time.Time, after time.Duration) {
	c.mu.Lock()
	lane, due := c.loadHandshake().lane, c.parkDue(now, after)
	c.mu.Unlock()
	if !due || lane.Busy() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.parkDue(now, after) {
		c.parking.request(c.socket)
	}
}

func (c *Conn) parkDue(now time.Time, after time.Duration) bool {
	return c.phase == phase.Idle && !c.parking.requested && !c.parking.parked && c.parking.departure < stopped && now.Sub(c.acceptedAt)-c.phaseStart >= after
}

// settle reports whether the Parker can stop visiting the connection: it is closed, or has been parked and
// idle for the given time. In the latter case, its service frees what only an active client needs.
func (c *Conn) settle(now time.Time, after time.Duration) bool {
	c.mu.Lock()
	rests, service := c.parking.parked && now.Sub(c.acceptedAt)-c.phaseStart >= after, c.service
	settled := rests || c.closed.Load()
	c.parking.listedInParker = !settled
	c.mu.Unlock()
	if rests {
		service.Park()
	}
	return settled
}

// cancel withdraws a pending request, and reports whether there was one.
func (k *parking) cancel(socket net.Conn) bool {
	if !k.requested {
		return false
	}
	k.requested = false
	_ = socket.SetReadDeadline(time.Time{})
	return true
}

// interruptedByPark reports whether a read failed only because Park set its deadline.
func (c *Conn) interruptedByPark(err error) bool {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.parking.cancel(c.socket)
}

// park hands the client to the poller. It returns false if the caller must go on reading.
func (c *Conn) park() bool {
	c.mu.Lock()
	isIdle := c.phase == phase.Idle
	c.parking.woken = false
	c.mu.Unlock()
	if !isIdle || len(c.Wire.stream.Buffered()) > 0 || !c.Lane().Rest() {
		return false
	}
	c.Usage.Park(c.tran.wrote())
	if c.stopIfWanted() {
		return true
	}
	ticket, ok := c.host.Poller.Add(c.socket, idle.Readable, (*parkedConn)(c))
	if !ok {
		return false
	}
	c.mu.Lock()
	parked := !c.parking.woken && !c.closed.Load()
	c.parking.parked, c.parking.ticket = parked, ticket
	c.mu.Unlock()
	if !parked {
		c.host.Poller.Remove(ticket)
	}
	return parked
}

// leave takes a connection out of the parked state, and returns its ticket if it was parked.
func (k *parking) leave() (ticket idle.Ticket, parked bool) {
	parked = k.parked
	k.parked = false
	k.woken = true
	return k.ticket, parked
}

// unpark starts a goroutine that reads a parked connection again.
func (c *Conn) unpark() {
	c.mu.Lock()
	ticket, parked := c.parking.leave()
	if parked {
		c.host.Serving.Add(1)
	}
	var read stack.Task = (*reader)(c)
	if c.traits.LeasesPerRequest {
		read = (*deepReader)(c)
	}
	c.mu.Unlock()
	if parked {
		c.host.Poller.Remove(ticket)
		c.host.Parker.wake(c, read)
	}
}

// reader and deepReader adapt a Conn to stack.Task.
type (
	reader     Conn
	deepReader Conn
)

// Run implements stack.Task.
func (r *reader) Run() { (*Conn)(r).runCounted() }

// Run implements stack.Task. It grows the stack in one step before the first read, which would otherwise
// cause an extra growth.
func (r *deepReader) Run() {
	stack.ForRequest()
	(*Conn)(r).runCounted()
}

// parkedConn adapts a Conn to idle.Owner.
type parkedConn Conn

// Happened implements idle.Owner.
func (p *parkedConn) Happened() { (*Conn)(p).unpark() }
