// Package mars presents the streams of a MARS client as one plain connection. After
// login, the client sends requests on several streams, in frames of package smp. The
// main lane (the client's "own" lane) passes them to the service one at a time, and
// routes each response to its stream. A MARS client is therefore pooled like any other:
// its streams share one transaction and one set of settings, and the server connection
// does not use MARS.
//
// A request that would have to wait, and that leaves no session state, runs
// concurrently on a branch: a separate lane with a separate server connection. To let
// other requests proceed, the unread rest of a response is buffered, up to a memory
// limit.
package mars

import (
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// Conn is the connection of a client with MARS.
type Conn struct {
	main   Lane // the lane that serves queued requests one at a time
	client Client
	memory *Memory
	frames packets.Conn // reads from the client
	head   smp.Header   // header of a partly read frame; Flag is 0 between frames

	sendMu sync.Mutex // held while a frame is built and written

	mu              sync.Mutex
	changed         sync.Cond
	framed          bool   // login is over, and the client sends SMP frames
	receiving       bool   // a goroutine is reading frames; there is at most one
	parkingCanceled bool   // parking was canceled, so the reader ignores one expired deadline
	paused          bool   // the reader has stopped so that the client can be parked
	contended       bool   // a stream has waited for another since the client was last parked
	branchRan       bool   // a branch has completed a response since the last BranchRan
	branchWrote     bool   // a branch completed since the last BranchRan was allowed to change rows
	rowCount        uint16 // the row count that a branch recorded last
	lost            Lost   // values lost on branches; used only by the main lane's goroutine
	flushing        bool   // a goroutine is running sendAll
	allowsBranches  bool   // queued requests may run on branches
	branchLeases    int8   // leases requested or held for branches; at most maxBranches
	state           smp.State
	streams         []*stream // streams that are open or have packets left
	waiting         []*stream // streams that wait for their turn, in FIFO order
	branches        []*Lane   // branches that have started and not yet called Leave
	control         []smp.Header
	advancedAt      time.Duration // when a concurrent response last made progress; see OthersIdleFor
	buffered        int           // bytes of buffered responses; also counted in the Memory budget
	err             error         // once set, the client can no longer be read
}

// stream is an SMP session.
type stream struct {
	id     uint16
	in     [][]byte // request packets not yet read; the window limits their number
	out    [][]byte // response packets not yet sent
	lane   *Lane    // the lane that serves the stream, or nil
	closed bool     // the client has closed the stream
	// refused means that the request being received is discarded, and gets an error when
	// it is complete.
	refused       bool
	typ           tds.PacketType // packet type of the refused request
	attempt       attemptState   // state of the attempt to run the queued request on a branch
	readOnly      bool           // the queued request is known to be read-only
	triedAsWriter bool           // tryAsWriter has been called for the queued request
	since         time.Time      // when the request was queued
}

const (
	// maxStreams is how many streams a client may have open.
	maxStreams = 512
	// maxControlFrames limits the control frames (ACK and FIN) queued for a client that does
	// not read.
	maxControlFrames = 16 * maxStreams
	// maxQueuedBytes limits the total bytes of a client's queued requests. Only hundreds of
	// large requests at once reach it.
	maxQueuedBytes = 4 << 20
)

// New wraps the connection of a client that has negotiated MARS, and returns its main
// lane.
func New(conn net.Conn, c Client, memory *Memory) *Lane {
	m := &Conn{client: c, memory: memory, state: smp.State{MaxSessions: maxStreams}}
	m.changed.L = &m.mu
	m.main = Lane{Conn: conn, mars: m}
	m.frames.Attach(conn)
	return &m.main
}

// streamByID returns the stream with that ID, creating it if necessary. It and the next
// three methods require mu.
func (m *Conn) streamByID(id uint16) *stream {
	for _, s := range m.streams {
		if s.id == id {
			return s
		}
	}
	s := &stream{id: id}
	m.streams = append(m.streams, s)
	return s
}

func (m *Conn) forget(s *stream) {
	m.streams = slices.DeleteFunc(m.streams, func(o *stream) bool { return o == s })
}

// idle reports whether there is no queued request, buffered response or branch.
func (m *Conn) idle() bool {
	return len(m.waiting) == 0 && m.buffered == 0 && len(m.branches) == 0
}

// startReader starts a dedicated goroutine that reads frames until the client is parked.
func (m *Conn) startReader() {
	if m.framed && m.err == nil && !m.receiving {
		m.receiving = true
		m.parkingCanceled = false
		m.paused = false
		m.client.Go(m.receive)
	}
}

// Busy reports whether the client has a queued request, a buffered response or a
// running branch. A nil Lane stands for a client without MARS.
func (l *Lane) Busy() bool {
	if l == nil {
		return false
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	return !l.mars.idle()
}

// Branches returns the number of running branches.
func (l *Lane) Branches() int {
	if l == nil {
		return 0
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	return len(l.mars.branches)
}

// Served records that a branch's request has ended on the server. The branch then gets no further request. It
// does nothing on other lanes, or if the branch has already read another message.
func (l *Lane) Served() {
	if !l.IsBranch() {
		return
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	l.served = l.turn.unanswered.Requests() == 1 && !l.turn.unanswered.Attention()
}

// UnservedBranches returns the number of branches whose request runs on a server, or is about to.
func (l *Lane) UnservedBranches() int {
	if l == nil {
		return 0
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	n := int(l.mars.branchLeases)
	for _, b := range l.mars.branches {
		if b.served {
			n--
		}
	}
	return n
}

// OthersIdleFor returns how long the client's concurrent requests have made no progress. It is 0
// while another lane waits for the server. Otherwise it is the time since a response packet was
// last sent or buffered while a branch existed. If that has never happened, it is the maximum
// Duration.
func (l *Lane) OthersIdleFor() time.Duration {
	if l == nil {
		return math.MaxInt64
	}
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	runs := func(o *Lane) bool { return o != l && o.stream != nil && !o.blocked }
	switch {
	case runs(&m.main) || slices.ContainsFunc(m.branches, runs):
		return 0
	case m.advancedAt == 0:
		return math.MaxInt64
	}
	return time.Since(epoch) - m.advancedAt
}

// StayAwake cancels an attempt to park the client. It does nothing on a branch, whose deadlines never pause the reader.
func (l *Lane) StayAwake() {
	if l == nil || l.branch {
		return
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	l.mars.paused, l.mars.parkingCanceled = false, l.mars.receiving
}

// Rest reports whether the client can be parked, and if so frees the state that only an active
// client needs. If it returns true, no goroutine is reading from the client.
func (l *Lane) Rest() bool {
	if l == nil {
		return true
	}
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.idle() || m.receiving || m.flushing || len(m.control) > 0 || l.stream != nil || m.head.Flag != 0 || len(m.frames.Buffered()) > 0 ||
		slices.ContainsFunc(m.streams, func(s *stream) bool { return s.refused }) {
		return false
	}
	m.streams = nil
	m.waiting = nil
	m.branches = nil
	m.control = nil
	m.contended = false
	return true
}
