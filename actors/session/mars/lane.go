package mars

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/smp"
)

// Lane is the net.Conn that a service uses in place of the client's socket. It reads
// the requests of the stream whose turn it is, and writes responses to that stream. The
// main lane carries the login, and then serves queued streams in order. A branch serves
// one stream, and ends after the response.
type Lane struct {
	net.Conn // the client's connection after the handshake
	mars     *Conn
	lease    *bucket.Lease // branch only: the backend's lease, until AtHand returns it

	writeMu sync.Mutex // held for the duration of a Write

	branch bool // false for the main lane
	writes bool // branch only: the request may change rows

	// The remaining fields are guarded by Conn.mu.
	answered      bool // part of a response has been written in this turn
	blocked       bool // a response packet is waiting for the client to read
	closed        bool // branch only: Close has been called
	served        bool // branch only: its request has ended on the server
	turn          turn
	stream        *stream   // the stream whose turn it is, or nil
	since         time.Time // when the turn began
	unreadPacket  []byte    // unread rest of the current packet
	writeDeadline deadline
	readDeadline  deadline // branch only
}

// Client returns the client that the lane belongs to.
func (l *Lane) Client() Client { return l.mars.client }

// Writes reports whether l is a branch whose request may change rows.
func (l *Lane) Writes() bool { return l.writes }

// AnswerBy sets a deadline for writes that wait for the client to read. The zero time
// removes it.
func (l *Lane) AnswerBy(t time.Time) {
	if l == nil {
		return
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	l.writeDeadline = deadlineAt(t)
	l.mars.changed.Broadcast()
}

// Read returns bytes of the login, and after that of the current turn's request.
func (l *Lane) Read(b []byte) (int, error) {
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(l.unreadPacket) == 0 {
		if !m.framed {
			if err := m.readLogin(); err != nil {
				return 0, err
			}
			continue
		}
		if l.stream == nil && !l.branch && len(m.waiting) > 0 && !m.branchWriting() {
			m.begin(l, m.waiting[0])
		}
		switch s := l.stream; {
		case s != nil && len(s.in) > 0 && !l.isFinishedBranch(s.in[0]):
			l.unreadPacket = s.in[0]
			s.in = slices.Delete(s.in, 0, 1)
			m.advanceWindow(s, l.unreadPacket)
			l.turn.recordRequest(l.unreadPacket)
			if m.contended || !m.receiving && len(m.frames.Buffered()) > 0 {
				m.startReader()
			}
			m.passTurn(l)
		case m.err != nil:
			return 0, m.err
		case l.closed:
			return 0, net.ErrClosed
		case l.branch && s == nil:
			return 0, io.EOF
		case m.paused && !l.branch:
			m.paused = false
			return 0, os.ErrDeadlineExceeded
		case l.readDeadline == 0:
			m.awaitInput(l)
		default:
			left := l.readDeadline.left()
			if left <= 0 {
				return 0, os.ErrDeadlineExceeded
			}
			m.startReader()
			m.awaitChange(left)
		}
	}
	n := copy(b, l.unreadPacket)
	l.unreadPacket = l.unreadPacket[n:]
	return n, nil
}

// isFinishedBranch reports whether l is a branch that has finished its request. The packet then starts
// a new request, which must be queued like any other.
func (l *Lane) isFinishedBranch(packet []byte) bool {
	return l.branch && (l.served || l.answered && l.turn.isOver()) && tds.PacketType(packet[0]) != tds.PacketAttention
}

// readLogin reads the next login packet into m.main.unreadPacket. If an SMP frame arrives instead,
// the login is over, and readLogin sets m.framed. The first byte tells them apart, because smp.ID
// is not a TDS packet type. mu must be held, and is released while reading.
func (m *Conn) readLogin() (err error) {
	m.mu.Unlock()
	defer m.mu.Lock()
	for len(m.frames.Buffered()) == 0 {
		if err := m.frames.More(); err != nil {
			return err
		}
	}
	if m.frames.Buffered()[0] != smp.ID {
		h, packet, err := m.frames.Next()
		if err != nil {
			return err
		}
		m.main.unreadPacket = bytes.Clone(packet)
		m.frames.Take(h.Length)
		return nil
	}
	if m.client.Ended() { // Ended also synchronizes with the goroutine that completed the login
		return net.ErrClosed
	}
	m.mu.Lock()
	m.framed = true
	m.mu.Unlock()
	return nil
}

// begin starts a queued stream's turn on l. mu must be held.
func (m *Conn) begin(l *Lane, s *stream) {
	m.dequeue(s)
	l.stream = s
	l.turn = turn{}
	l.answered = false
	l.since = time.Now()
	s.lane, s.attempt = l, attemptNone
	m.allowsBranches = m.allowsBranches && l.branch // allow no branches until the service has analyzed the new request
	if len(m.branches) > 0 {
		m.changed.Broadcast() // a branch's unread response may now block this request
	}
}

// passTurn frees the lane if its current stream no longer needs it. mu must be held.
func (m *Conn) passTurn(l *Lane) {
	s := l.stream
	if s == nil || !l.turn.isOver() {
		return
	}
	l.stream, s.lane = nil, nil
	if s.closed {
		m.endStream(s)
	} else {
		next := s.in
		s.in = nil
		for _, packet := range next {
			m.handlePacket(s, packet)
		}
	}
	m.changed.Broadcast()
}

// Write sends whole packets of the login response or of the current turn's response.
func (l *Lane) Write(b []byte) (n int, err error) {
	return l.writeWhile(b, func() bool { return true })
}

// TrySend sends packets of the current turn's response until the stream's window closes, and returns the rest.
func (l *Lane) TrySend(b []byte) (rest []byte, err error) {
	n, err := l.writeWhile(b, l.windowIsOpen)
	return b[n:], err
}

// windowIsOpen reports whether the next packet can be sent or discarded without waiting for the client.
func (l *Lane) windowIsOpen() bool {
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	s := l.stream
	return s == nil || s.closed || len(s.out) == 0 && m.state.Sendable(s.id, smp.Server)
}

// writeWhile sends the packets of b. Once the client uses frames, it stops when proceed returns false.
func (l *Lane) writeWhile(b []byte, proceed func() bool) (n int, err error) {
	l.mars.mu.Lock()
	framed := l.mars.framed
	l.mars.mu.Unlock()
	if !framed {
		return l.Conn.Write(b)
	}
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	for n < len(b) && proceed() {
		h, err := tds.ParseHeader(b[n:])
		if err == nil && h.Length > len(b)-n {
			err = tds.ErrShort
		}
		if err == nil {
			err = l.sendOrBuffer(b[n : n+h.Length])
		}
		if err != nil {
			return n, err
		}
		n += h.Length
	}
	return n, nil
}

// sendOrBuffer sends a response packet as soon as the stream's window allows. If waiting for
// the window would block other requests, it buffers the packet instead.
func (l *Lane) sendOrBuffer(packet []byte) error {
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	s := l.stream
	if s != nil {
		l.answered = true
		l.turn.recordResponse(packet, m.client.Version()) // record before sending, because the last packet lets the client send more
		if tds.Status(packet[1])&tds.StatusEOM != 0 {
			m.branchRan, m.branchWrote = m.branchRan || l.branch, m.branchWrote || l.writes
		}
	}
	l.blocked = true
	defer func() { l.blocked = false }()
	for sent := false; !sent; {
		if m.err != nil {
			return m.err
		}
		if s == nil || s.closed { // the client no longer wants the response
			break
		}
		if len(s.out) == 0 && m.state.Sendable(s.id, smp.Server) {
			var err error
			if sent, err = m.sendNow(s, packet); err != nil {
				return err
			}
			continue
		}
		m.startReader() // a reader must receive the window update
		blocking, again := m.blocksOthers(l, time.Now())
		switch {
		case blocking && m.reserve(len(packet)):
			s.out = append(s.out, bytes.Clone(packet))
			m.flush()
			sent = true
		case blocking && m.refuse(l):
		default:
			if blocking { // the buffer is full; poll, because other clients may free memory
				again = bufferAfter
			}
			if err := l.await(again); err != nil {
				return err
			}
		}
	}
	if len(m.branches) > 0 {
		m.advancedAt = time.Since(epoch)
	}
	if l.stream == s {
		m.passTurn(l)
	}
	return nil
}

// await waits for a change of state, or for timeout if that is not 0. mu must be held.
func (l *Lane) await(timeout time.Duration) error {
	if l.closed {
		return net.ErrClosed
	}
	if l.writeDeadline != 0 {
		left := l.writeDeadline.left()
		if left <= 0 {
			return os.ErrDeadlineExceeded
		}
		if timeout == 0 || left < timeout {
			timeout = left
		}
	}
	l.mars.awaitChange(timeout)
	return nil
}

// awaitChange is like Lane.await, but ignores the write deadline.
func (m *Conn) awaitChange(timeout time.Duration) {
	if timeout == 0 {
		m.changed.Wait()
		return
	}
	wake := time.AfterFunc(timeout, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.changed.Broadcast()
	})
	m.changed.Wait()
	wake.Stop()
}

// bufferAfter is how long a request waits for its response before the unread response of
// another lane is buffered. That lane may hold a connection or locks that the request
// needs.
const bufferAfter = 100 * time.Millisecond

// blocksOthers reports whether l's unread response blocks other requests of the client. If
// it does not yet, the second result is the time until the next check, or 0 to wait for a
// change of state.
func (m *Conn) blocksOthers(l *Lane, now time.Time) (blocking bool, again time.Duration) {
	since := func(t time.Time) {
		left := max(bufferAfter-now.Sub(t), 0)
		if blocking = blocking || left == 0; again == 0 || left < again {
			again = left
		}
	}
	if l.blocksQueue() {
		for _, s := range m.waiting {
			if s.attempt != attemptFirst {
				return true, 0
			}
			since(s.since)
		}
	}
	if o := &m.main; o != l && o.stream != nil && !o.answered {
		since(o.since)
	}
	for _, o := range m.branches {
		if o != l && o.stream != nil && !o.answered {
			since(o.since)
		}
	}
	return blocking, again
}
