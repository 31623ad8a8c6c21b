package sandbox

import (
	"net"
	"sync"
	"time"
)

// EventKind is the type of an Event.
type EventKind string

// Kinds of events.
const (
	EventConnect EventKind = "connect" // TCP connection accepted
	EventLogin   EventKind = "login"   // session logged in
	EventRefuse  EventKind = "refuse"  // login refused: MaxConnections reached
	EventFailure EventKind = "failure" // login refused for another reason
	EventLogout  EventKind = "logout"  // session ended
	EventClose   EventKind = "close"   // TCP connection closed
)

// Event is one change of the counts. Connections and Sessions are the counts
// after it.
type Event struct {
	At          time.Duration // since the server's start, on the monotonic clock
	Kind        EventKind
	Connection  uint32 // number of the TCP connection, from 1
	SPID        int    // 0 before login
	User        string
	Database    string
	Connections int
	Sessions    int
}

// Stats are the server's counts.
type Stats struct {
	Connections      int // TCP connections open, from accept to close
	PeakConnections  int
	TotalConnections int
	Sessions         int // sessions that are logged in
	PeakSessions     int
	TotalLogins      int
	FailedLogins     int // wrong password, unknown database and the like
	Refused          int // logins past MaxConnections
	Requests         int
	Attentions       int
	Resets           int
}

// connCounter counts connections and sessions. It stops counting a connection when the client
// closes it, without waiting for the serving goroutine to notice. Otherwise a client that
// disconnects and reconnects could be counted twice.
type connCounter struct {
	start time.Time
	max   int // session limit; 0: none
	keep  int
	hang  hang // a hung server does not detect closed connections

	mu     sync.Mutex
	peers  *peerWatch // nil once the server is closed
	stats  Stats
	open   map[uint32]*connRecord
	events []Event // ring buffer of the latest events, up to Options.KeepEvents
	oldest int
}

// connRecord describes one TCP connection that the server counts.
type connRecord struct {
	id       uint32
	gone     bool // no longer counted: closed by us or by the client
	session  bool // counted in Sessions
	spid     int
	user, db string
}

func newConnCounter(maxSessions, keep int) (*connCounter, error) {
	peers, err := newPeerWatch()
	if err != nil {
		return nil, err
	}
	return &connCounter{start: time.Now(), max: maxSessions, keep: keep, peers: peers, open: make(map[uint32]*connRecord)}, nil
}

// close stops watching for client disconnects. The counts remain readable.
func (w *connCounter) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.peers == nil {
		return nil
	}
	err := w.peers.close()
	w.peers = nil
	return err
}

// recordConnect counts a connection that was just accepted.
func (w *connCounter) recordConnect(conn net.Conn) *connRecord {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.TotalConnections++
	c := &connRecord{id: uint32(w.stats.TotalConnections)}
	if w.peers != nil {
		// On failure, the connection counts until its goroutine has noticed its end.
		_ = w.peers.add(conn, c.id)
	}
	w.open[c.id] = c
	w.stats.Connections++
	w.sweep() // also checks this connection, which its client may have closed before the accept
	w.stats.PeakConnections = max(w.stats.PeakConnections, w.stats.Connections)
	w.record(EventConnect, c)
	return c
}

// recordLogin counts a session, or returns false if MaxConnections is reached.
func (w *connCounter) recordLogin(c *connRecord, spid int, user, db string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sweep()
	c.user, c.db = user, db
	if w.max > 0 && w.stats.Sessions >= w.max {
		w.stats.Refused++
		w.record(EventRefuse, c)
		return false
	}
	w.stats.TotalLogins++
	c.spid = spid
	if !c.gone {
		c.session = true
		w.stats.Sessions++
		w.stats.PeakSessions = max(w.stats.PeakSessions, w.stats.Sessions)
	}
	w.record(EventLogin, c)
	return true
}

func (w *connCounter) recordLoginFailure(c *connRecord, user, db string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.user, c.db = user, db
	w.stats.FailedLogins++
	w.record(EventFailure, c)
}

// closed stops counting a connection that the server closes.
func (w *connCounter) closed(c *connRecord) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, c.id)
	w.stopCounting(c)
}

func (w *connCounter) stopCounting(c *connRecord) {
	if c.gone {
		return
	}
	c.gone = true
	if c.session {
		c.session = false
		w.stats.Sessions--
		w.record(EventLogout, c)
	}
	w.stats.Connections--
	w.record(EventClose, c)
}

// sweep stops counting the connections whose clients have closed their end.
func (w *connCounter) sweep() {
	if w.peers == nil || w.hang.ended.Load() != nil {
		return
	}
	w.peers.closed(func(id uint32) {
		if c := w.open[id]; c != nil {
			w.stopCounting(c)
		}
	})
}

func (w *connCounter) record(kind EventKind, c *connRecord) {
	if w.keep == 0 {
		return
	}
	e := Event{
		At: time.Since(w.start), Kind: kind, Connection: c.id, SPID: c.spid, User: c.user, Database: c.db,
		Connections: w.stats.Connections, Sessions: w.stats.Sessions,
	}
	if len(w.events) < w.keep {
		w.events = append(w.events, e)
		return
	}
	w.events[w.oldest] = e
	w.oldest = (w.oldest + 1) % w.keep
}

func (w *connCounter) snapshot() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sweep()
	return w.stats
}

func (w *connCounter) log() []Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append(append([]Event(nil), w.events[w.oldest:]...), w.events[:w.oldest]...)
}
