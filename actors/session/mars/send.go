package mars

import (
	"slices"
	"sync"

	"sluice.internal/sluice.git/tds/smp"
)

// sendNow sends a packet unless the window has closed or other packets are queued
// before it. mu must be held, and is released while writing.
func (m *Conn) sendNow(s *stream, packet []byte) (sent bool, err error) {
	m.mu.Unlock()
	defer m.mu.Lock()
	m.sendMu.Lock()
	defer m.sendMu.Unlock()
	m.mu.Lock()
	if len(s.out) > 0 || !m.state.Sendable(s.id, smp.Server) {
		m.mu.Unlock()
		return false, nil
	}
	h, err := m.state.Send(s.id, smp.Server, len(packet))
	m.mu.Unlock()
	if err != nil {
		return false, err
	}
	return true, m.write(h, packet)
}

// frameBuffers is shared, so that an idle client holds no frame buffer.
var frameBuffers = sync.Pool{New: func() any { return new([smp.MaxFrame]byte) }}

// write sends a frame. m.sendMu must be held.
func (m *Conn) write(h smp.Header, packet []byte) error {
	b := frameBuffers.Get().(*[smp.MaxFrame]byte)
	defer frameBuffers.Put(b)
	_, err := m.main.Conn.Write(append(h.Append(b[:0]), packet...))
	return err
}

// sendable reports whether a frame can be sent now. Control frames go first; for those, s is nil.
// Otherwise s is a stream with a queued packet and an open window. mu must be held.
func (m *Conn) sendable() (s *stream, ready bool) {
	if len(m.control) > 0 {
		return nil, true
	}
	if m.buffered == 0 {
		return nil, false
	}
	for _, s := range m.streams {
		if len(s.out) > 0 && m.state.Sendable(s.id, smp.Server) {
			return s, true
		}
	}
	return nil, false
}

func (m *Conn) sendAll() {
	for m.sendNext() {
	}
	m.client.Flushed()
}

// sendNext sends one queued frame, and returns false if there is none to send. mu must
// not be held.
func (m *Conn) sendNext() bool {
	m.sendMu.Lock()
	defer m.sendMu.Unlock()
	m.mu.Lock()
	s, ready := m.sendable()
	if !ready || m.err != nil {
		m.flushing = false
		m.mu.Unlock()
		return false
	}
	var h smp.Header
	var packet []byte
	var err error
	if s == nil {
		h = m.control[0]
		m.control = slices.Delete(m.control, 0, 1)
	} else {
		packet = s.out[0]
		s.out = slices.Delete(s.out, 0, 1)
		m.addBufferedBytes(-len(packet))
		h, err = m.state.Send(s.id, smp.Server, len(packet))
		m.changed.Broadcast()
	}
	m.mu.Unlock()
	if err == nil {
		err = m.write(h, packet)
	}
	if err != nil {
		m.client.Disconnect()
	}
	return true
}
