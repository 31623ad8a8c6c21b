package smp

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Session is one session of a Mux, as a connection of its own. One reader and one
// writer may use it concurrently.
type Session struct {
	mux *Mux
	id  uint16

	// Guarded by the mux's mu.
	changed       sync.Cond
	packets       [][]byte // received packets; the first may be partly consumed
	peerFinished  bool     // the other side will send nothing more
	closed        bool     // closed at this end
	readDeadline  deadline
	writeDeadline deadline
}

// deadline is a time after which calls fail.
type deadline struct {
	at    time.Time
	timer *time.Timer // wakes blocked calls
}

func (d *deadline) expired() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// ID is the session's number.
func (s *Session) ID() uint16 { return s.id }

// Read returns bytes of at most one packet. It returns io.EOF after the peer has
// ended the session.
func (s *Session) Read(b []byte) (int, error) {
	m := s.mux
	m.mu.Lock()
	for len(s.packets) == 0 || len(b) == 0 {
		err := s.terminalError(&s.readDeadline)
		if err == nil && s.peerFinished {
			err = io.EOF
		}
		if err != nil || len(b) == 0 {
			m.mu.Unlock()
			return 0, err
		}
		s.changed.Wait()
	}
	if s.closed || s.readDeadline.expired() {
		err := s.terminalError(&s.readDeadline)
		m.mu.Unlock()
		return 0, err
	}
	n := copy(b, s.packets[0])
	s.packets[0] = s.packets[0][n:]
	whole := len(s.packets[0]) == 0
	if whole {
		s.packets = s.packets[1:]
	}
	m.mu.Unlock()
	if whole {
		s.acknowledge()
	}
	return n, nil
}

// acknowledge records that a packet has been read, and sends an ACK if one is
// due. A failure to send it is reported by the session's next call.
func (s *Session) acknowledge() {
	m := s.mux
	m.sending.Lock()
	defer m.sending.Unlock()
	var ack Header
	due := false
	m.mu.Lock()
	if m.sessions[s.id] == s && m.err == nil { // the session ID may have been reused
		ack, due = m.state.Take(s.id, m.side)
	}
	m.mu.Unlock()
	if due {
		_ = m.write(ack, nil)
	}
}

// terminalError returns why a call cannot go on. It is called with the mux's mu held.
func (s *Session) terminalError(d *deadline) error {
	switch {
	case s.closed:
		return net.ErrClosed
	case s.mux.err != nil:
		return s.mux.err
	case d.expired():
		return os.ErrDeadlineExceeded
	}
	return nil
}

// Write sends b, which must consist of whole TDS packets, and waits while the window is closed.
func (s *Session) Write(b []byte) (n int, err error) {
	for n < len(b) {
		h, err := tds.ParseHeader(b[n:])
		if err == nil && h.Length > len(b)-n {
			err = tds.ErrShort
		}
		if err == nil {
			err = s.send(b[n : n+h.Length])
		}
		if err != nil {
			return n, err
		}
		n += h.Length
	}
	return n, nil
}

func (s *Session) send(packet []byte) error {
	m := s.mux
	for {
		m.mu.Lock()
		for !m.state.Sendable(s.id, m.side) {
			err := s.terminalError(&s.writeDeadline)
			if err == nil && s.peerFinished {
				err = io.ErrClosedPipe // the peer will never reopen the flow-control window
			}
			if err != nil {
				m.mu.Unlock()
				return err
			}
			s.changed.Wait()
		}
		m.mu.Unlock()
		if sent, err := s.trySend(packet); sent || err != nil {
			return err
		}
	}
}

// trySend sends a packet if the window still is open.
func (s *Session) trySend(packet []byte) (sent bool, err error) {
	m := s.mux
	m.sending.Lock()
	defer m.sending.Unlock()
	m.mu.Lock()
	if err := s.terminalError(&s.writeDeadline); err != nil {
		m.mu.Unlock()
		return false, err
	}
	if !m.state.Sendable(s.id, m.side) {
		m.mu.Unlock()
		return false, nil
	}
	h, err := m.state.Send(s.id, m.side, len(packet))
	m.mu.Unlock()
	if err != nil {
		return false, err
	}
	return true, m.write(h, packet)
}

// Close ends the session. The connection stays open.
func (s *Session) Close() error {
	m := s.mux
	m.sending.Lock()
	defer m.sending.Unlock()
	m.mu.Lock()
	if s.closed {
		m.mu.Unlock()
		return net.ErrClosed
	}
	fin, due := m.state.Finish(s.id, m.side)
	due = due && m.err == nil
	s.closed, s.packets = true, nil
	for _, d := range []*deadline{&s.readDeadline, &s.writeDeadline} {
		if d.timer != nil {
			d.timer.Stop()
		}
	}
	s.changed.Broadcast()
	m.removeSession(s)
	m.mu.Unlock()
	if !due {
		return nil
	}
	return m.write(fin, nil)
}

// LocalAddr returns the local address of the underlying connection.
func (s *Session) LocalAddr() net.Addr { return s.mux.conn.LocalAddr() }

// RemoteAddr returns the remote address of the underlying connection.
func (s *Session) RemoteAddr() net.Addr { return s.mux.conn.RemoteAddr() }

// SetDeadline sets both deadlines.
func (s *Session) SetDeadline(t time.Time) error {
	_ = s.SetReadDeadline(t)
	return s.SetWriteDeadline(t)
}

// SetReadDeadline makes reads fail after t, including reads that are already blocked.
func (s *Session) SetReadDeadline(t time.Time) error { return s.set(&s.readDeadline, t) }

// SetWriteDeadline limits how long writes wait for the window. Writing a frame
// to the underlying connection is subject only to that connection's deadline.
func (s *Session) SetWriteDeadline(t time.Time) error { return s.set(&s.writeDeadline, t) }

func (s *Session) set(d *deadline, t time.Time) error {
	s.mux.mu.Lock()
	defer s.mux.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	d.at = t
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	if !t.IsZero() {
		d.timer = time.AfterFunc(time.Until(t), func() {
			s.mux.mu.Lock()
			defer s.mux.mu.Unlock()
			s.changed.Broadcast()
		})
	}
	s.changed.Broadcast()
	return nil
}
