package smp

import (
	"errors"
	"io"
	"net"
	"sync"

	"sluice.internal/sluice.git/tds"
)

// Mux multiplexes sessions at one end of a connection. Its only goroutine reads
// frames until the connection ends. The unread data buffered for a session is
// bounded by the session's window.
type Mux struct {
	conn net.Conn
	side Side
	done chan struct{}

	sending sync.Mutex // held while a frame is built and written, so that frames go out in order
	frame   []byte

	mu       sync.Mutex
	state    State
	sessions map[uint16]*Session // sessions in use at this end
	opened   []*Session          // opened by the client, not accepted yet
	arrived  sync.Cond           // uses mu; signaled when opened or err changes
	next     uint16              // ID of the next session that this end opens
	err      error               // why the connection ended
}

// New takes ownership of conn and serves its sessions; limit is the maximum number open
// at a time. Each frame is sent in a single Write.
func New(conn net.Conn, side Side, limit int) *Mux {
	m := &Mux{conn: conn, side: side, done: make(chan struct{}), state: State{MaxSessions: limit}, sessions: map[uint16]*Session{}}
	m.arrived.L = &m.mu
	go m.read()
	return m
}

// Accept returns the next session that the client has opened.
func (m *Mux) Accept() (*Session, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.opened) == 0 && m.err == nil {
		m.arrived.Wait()
	}
	if len(m.opened) == 0 {
		return nil, m.err
	}
	s := m.opened[0]
	m.opened = m.opened[1:]
	return s, nil
}

// Open opens a session.
func (m *Mux) Open() (*Session, error) {
	m.sending.Lock()
	defer m.sending.Unlock()
	m.mu.Lock()
	for m.state.Has(m.next) {
		m.next++
	}
	h, err := m.state.Begin(m.next)
	if m.err != nil {
		err = m.err
	}
	if err != nil {
		m.mu.Unlock()
		return nil, err
	}
	s := m.add(m.next)
	m.next++
	m.mu.Unlock()
	return s, m.write(h, nil)
}

// add creates a Session with the given ID, and registers it in m.sessions. The caller holds m.mu.
func (m *Mux) add(id uint16) *Session {
	s := &Session{mux: m, id: id}
	s.changed.L = &m.mu
	m.sessions[id] = s
	return s
}

// Close closes the connection, and with it all sessions, and waits for the
// goroutine that reads.
func (m *Mux) Close() error {
	m.fail(net.ErrClosed)
	err := m.conn.Close()
	<-m.done
	return err
}

// Err returns why the connection ended, or nil if it is still open.
func (m *Mux) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.err
}

// fail ends all sessions with err. Only the first error is kept.
func (m *Mux) fail(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return
	}
	m.err = err
	m.arrived.Broadcast()
	for _, s := range m.sessions {
		s.changed.Broadcast()
	}
}

// read receives frames until the connection ends. It never writes, because the
// two ends would deadlock if each waited for the other to read.
func (m *Mux) read() {
	defer close(m.done)
	var head [HeaderSize]byte
	for {
		h, err := ReadHeader(m.conn, &head)
		if err == nil {
			err = m.receiveFrame(h)
		}
		if err != nil {
			m.fail(err)
			_ = m.conn.Close()
			return
		}
	}
}

// ReadHeader reads the header of the next frame. It returns io.EOF if the stream ends between frames.
func ReadHeader(r io.Reader, buf *[HeaderSize]byte) (Header, error) {
	if _, err := io.ReadFull(r, buf[:]); err != nil {
		return Header{}, err
	}
	return ParseHeader(buf[:])
}

// ReadPacket reads the packet of a DATA frame, after its header.
func ReadPacket(r io.Reader, h Header) ([]byte, error) {
	packet := make([]byte, h.Length-HeaderSize)
	if _, err := io.ReadFull(r, packet); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	if p, err := tds.ParseHeader(packet); err != nil || p.Length != len(packet) {
		return nil, violation("a frame does not hold one packet")
	}
	return packet, nil
}

func (m *Mux) receiveFrame(h Header) error {
	if err := m.validate(h); err != nil { // validate first, so that an invalid frame allocates no buffer
		return err
	}
	var packet []byte
	if h.Flag == Data {
		var err error
		if packet, err = ReadPacket(m.conn, h); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if h.Flag == Syn {
		m.opened = append(m.opened, m.add(h.Session))
		m.arrived.Broadcast()
		return nil
	}
	if s := m.sessions[h.Session]; s != nil {
		if packet != nil && !s.closed {
			s.packets = append(s.packets, packet)
		}
		s.peerFinished = s.peerFinished || h.Flag == Fin
		s.changed.Broadcast()
		m.removeSession(s)
	}
	return nil
}

func (m *Mux) validate(h Header) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Pass(m.side.Other(), h)
}

// removeSession drops a session that both sides have ended. It is called with mu held.
func (m *Mux) removeSession(s *Session) {
	if s.closed && s.peerFinished && m.sessions[s.id] == s {
		delete(m.sessions, s.id)
	}
}

// write sends a frame. The caller holds m.sending.
func (m *Mux) write(h Header, packet []byte) error {
	m.frame = append(h.Append(m.frame[:0]), packet...)
	if _, err := m.conn.Write(m.frame); err != nil {
		m.fail(err)
		return err
	}
	return nil
}
