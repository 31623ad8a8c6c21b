package session

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/txpool"
)

const (
	// The delay between two scans for clients that can depart is minScanDelay, plus scanDelayPerClient for
	// each client. That bounds the CPU time that is spent on clients that stay.
	minScanDelay       = 50 * time.Millisecond
	scanDelayPerClient = 20 * time.Microsecond

	resumeRetryDelay  = time.Second      // delay before a client is offered again after Departure.Resume
	declineRetryDelay = 30 * time.Second // the same delay after Departure.Decline; each futile offer stops the client

	// maxTableBytes is the size of saved tables at which no further client with tables is stopped. Both processes need
	// several times as much to encode and decode them.
	maxTableBytes = 4 << 20
)

// Departures offers a Server's clients to another process of the node, in an upgrade. A client is first
// "stopped": it is idle, and nothing reads its socket.
type Departures struct {
	srv           *Server
	stopSemaphore chan struct{} // a semaphore with an element for each stopped client
	ready         chan *Departure
	quit          chan struct{}
	scans         sync.WaitGroup
	tableBytes    atomic.Int64 // of the stopped clients

	mu       sync.Mutex
	closed   bool
	failures map[actor.ID]departureFailure // at most one for each client that the process has had
}

// departureFailure is why a stopped client did not depart.
type departureFailure struct {
	reason, detail string
	retryAt        time.Time
}

// BeginDepartures offers each client as soon as it can do without a backend, until Close. At most
// window clients are stopped at a time, and the others are served as usual. Close the previous
// Departures first.
func (s *Server) BeginDepartures(window int) *Departures {
	d := &Departures{
		srv: s, stopSemaphore: make(chan struct{}, window), ready: make(chan *Departure, window), quit: make(chan struct{}),
		failures: map[actor.ID]departureFailure{},
	}
	s.departures.Store(d)
	s.clientHost().SetCollector((*collector)(d))
	d.scans.Go(d.scan)
	return d
}

// Ready delivers the stopped clients. It is never closed.
func (d *Departures) Ready() <-chan *Departure { return d.ready }

// Close resumes the clients that were not received from Ready. The caller must commit, decline or
// resume all others before it closes the Server.
func (d *Departures) Close() {
	d.mu.Lock()
	closed := d.closed
	d.closed = true
	d.mu.Unlock()
	if closed {
		return
	}
	d.srv.clientHost().SetCollector(nil)
	close(d.quit)
	d.scans.Wait()
	for {
		select {
		case p := <-d.ready:
			p.Resume()
		default:
			return
		}
	}
}

func (d *Departures) scan() {
	for {
		d.srv.sessions.each(d.requestStop)
		select {
		case <-d.quit:
			return
		case <-time.After(minScanDelay + scanDelayPerClient*time.Duration(d.srv.Connections())):
		}
	}
}

// requestStop waits for room in stopSemaphore, and asks the client to stop. It skips a client that cannot
// depart, or whose retry delay has not elapsed.
func (d *Departures) requestStop(m member) {
	if _, pooled := m.conn.Service().(*txpool.Client); !pooled || d.srv.credentialStayReason(m.conn) != "" || time.Now().Before(d.lastFailure(m.ref.ID()).retryAt) {
		return
	}
	select {
	case <-d.quit:
		return
	case d.stopSemaphore <- struct{}{}:
	}
	if hasRoom := savedBytes(m.conn) == 0 || d.tableBytes.Load() < maxTableBytes; hasRoom && m.conn.StopSoon() {
		m.conn.Go(func() { (*collector)(d).Collect(m.conn) })
	} else {
		<-d.stopSemaphore
	}
}

// lastFailure returns why a client's last attempt to depart has failed. d may be nil.
func (d *Departures) lastFailure(id actor.ID) departureFailure {
	if d == nil {
		return departureFailure{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failures[id]
}

// offer queues a client for Ready, which always has space for it. It returns false after Close.
func (d *Departures) offer(p *Departure) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.ready <- p
	}
	return !d.closed
}

// collector adapts Departures to client.Collector.
type collector Departures

// Reserve implements client.Collector.
func (d *collector) Reserve() bool {
	select {
	case d.stopSemaphore <- struct{}{}:
		return true
	default:
		return false
	}
}

// Collect implements client.Collector.
func (d *collector) Collect(c *client.Conn) {
	p := &Departure{departures: (*Departures)(d), conn: c, tableBytes: savedBytes(c)}
	if before := d.tableBytes.Add(p.tableBytes) - p.tableBytes; p.tableBytes > 0 && before >= maxTableBytes {
		p.resumeAfterFailure("", "", 0)
		return
	}
	switch err := p.export(); {
	case errors.Is(err, txpool.ErrNeedsBackend):
		c.Resume(true)
		p.end()
	case err != nil:
		p.resumeAfterFailure(stayExportFailed, err.Error(), declineRetryDelay)
	case !p.departures.offer(p):
		p.Resume()
	}
}

// Departure is a stopped client. Nothing reads or writes its connection until exactly one of Commit,
// Decline and Resume is called. The session has buffered none of the client's input, but the TLS connection may have.
type Departure struct {
	State  []byte   // the argument for Server.Arrive; it contains credentials and rows
	Socket net.Conn // the connection that was passed to Server.Accept or Server.Arrive
	TLS    net.Conn // the decrypted stream; nil if Socket carries plain TDS

	departures *Departures
	conn       *client.Conn
	service    *txpool.Client
	tableBytes int64
}

func savedBytes(c *client.Conn) int64 { return c.Pins.Snapshot().Tables().Bytes }

// end lets another client be stopped.
func (p *Departure) end() {
	p.departures.tableBytes.Add(-p.tableBytes)
	<-p.departures.stopSemaphore
}

func (p *Departure) export() error {
	p.service, _ = p.conn.Service().(*txpool.Client)
	if p.service == nil {
		return errors.New("the client's transaction was rolled back")
	}
	state, err := p.service.Export()
	if err != nil {
		return err
	}
	defer clear(state.Login.Stored)
	state.Session.Unconverted = p.departures.srv.exportUnconverted(p.conn, p.service)
	state.Identity, err = p.departures.srv.exportIdentity(p.conn)
	if err != nil {
		return err
	}
	p.Socket, p.TLS = p.conn.Sockets()
	p.State, err = state.Encode()
	return err
}

// Commit ends the session without notifying the client, and gives Socket and TLS to the caller. Only
// then may the other process read. Commit returns false if the session was killed, drained or timed
// out meanwhile. The client then stays, and the other process must abort.
func (p *Departure) Commit() bool {
	defer p.end()
	return p.conn.Depart(p.service)
}

// Decline serves the client as before, because the other process does not accept it.
func (p *Departure) Decline(why string) { p.resumeAfterFailure(stayDeclined, why, declineRetryDelay) }

// Resume serves the client as before, after a temporary failure. It is soon offered again.
func (p *Departure) Resume() { p.resumeAfterFailure("", "", resumeRetryDelay) }

func (p *Departure) resumeAfterFailure(reason, detail string, pause time.Duration) {
	d := p.departures
	d.mu.Lock()
	d.failures[p.conn.Owner().ID()] = departureFailure{reason, detail, time.Now().Add(pause)}
	d.mu.Unlock()
	p.conn.Resume(false)
	p.end()
}
