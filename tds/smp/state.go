package smp

import (
	"cmp"
	"slices"
)

// Side is an end of a connection.
type Side uint8

// The two ends. Only the client opens sessions.
const (
	Client Side = iota
	Server
)

// Other returns the opposite side.
func (s Side) Other() Side { return 1 - s }

func (s Side) String() string { return [...]string{"client", "server"}[s] }

const (
	// Window is how many DATA frames each side may send before the other acknowledges
	// them. It is not negotiated: all implementations use the same value.
	Window = 4
	// ackThreshold is how many received DATA frames a side may consume without announcing its new
	// window. One more frame makes an ACK due.
	ackThreshold = 2
)

// State tracks the sessions of one connection from the frames of both sides. An
// endpoint uses it to build its own frames and to validate the peer's; a proxy uses it
// to validate both. It is not safe for concurrent use.
type State struct {
	// MaxSessions limits the sessions open at a time; 0: limited only by the range of IDs.
	MaxSessions int
	// sessions is sorted by ID. Most connections have one or two, and there may be
	// hundreds of thousands of connections.
	sessions []session
}

type session struct {
	id    uint16
	sides [2]sideState
}

// sideState is the state of one side of a session.
type sideState struct {
	seq      uint32 // sequence number of the last DATA frame
	window   uint32 // the largest seq that this side lets the other send
	consumed uint32 // number of the peer's DATA frames consumed; only endpoints count them
	fin      bool
}

// Open is the number of sessions that are open.
func (s *State) Open() int { return len(s.sessions) }

// Sessions returns the numbers of the sessions that are open.
func (s *State) Sessions() []uint16 {
	ids := make([]uint16, 0, len(s.sessions))
	for i := range s.sessions {
		ids = append(ids, s.sessions[i].id)
	}
	return ids
}

// Has reports whether a session is open.
func (s *State) Has(id uint16) bool { return s.sidesOf(id) != nil }

// find returns a session's index, or the index at which to insert it.
func (s *State) find(id uint16) (at int, ok bool) {
	return slices.BinarySearchFunc(s.sessions, id, func(o session, id uint16) int { return cmp.Compare(o.id, id) })
}

// sidesOf returns both sides of a session, nil if it is not open. The pointer is valid
// until the next session begins or ends.
func (s *State) sidesOf(id uint16) *[2]sideState {
	if at, ok := s.find(id); ok {
		return &s.sessions[at].sides
	}
	return nil
}

// Finished reports whether a side has sent its FIN in a session, or the session is not open.
func (s *State) Finished(id uint16, side Side) bool {
	h := s.sidesOf(id)
	return h == nil || h[side].fin
}

// after reports whether sequence number a is later than b; numbers wrap.
func after(a, b uint32) bool { return int32(a-b) > 0 }

// Pass validates a frame that a side has sent, and updates the state. An error is a
// protocol violation, after which the state is undefined.
//
// Within a session, only DATA frames are ordered: drivers build an ACK while
// another of their threads sends. Therefore only the sequence numbers of DATA
// frames are checked, a window never shrinks, and an ACK may arrive after the
// session's end.
func (s *State) Pass(from Side, h Header) error {
	session := s.sidesOf(h.Session)
	switch {
	case h.Flag == Syn:
		return s.syn(from, h)
	case session == nil && h.Flag == Ack:
		return nil
	case session == nil:
		return violation("%v of the %v in session %d, which is not open", h.Flag, from, h.Session)
	}
	mine, others := &session[from], &session[from.Other()]
	if mine.fin && h.Flag != Ack {
		return violation("%v of the %v in session %d after its FIN", h.Flag, from, h.Session)
	}
	if h.Flag == Data {
		if h.Seq != mine.seq+1 {
			return violation("DATA %d of the %v in session %d after %d", h.Seq, from, h.Session, mine.seq)
		}
		if after(h.Seq, others.window) {
			return violation("DATA %d of the %v in session %d, whose window ends at %d", h.Seq, from, h.Session, others.window)
		}
		mine.seq = h.Seq
	}
	if after(h.Window, mine.window) {
		mine.window = h.Window
	}
	if h.Flag == Fin {
		mine.fin = true
		if others.fin {
			s.end(h.Session)
		}
	}
	return nil
}

func (s *State) syn(from Side, h Header) error {
	at, known := s.find(h.Session)
	switch {
	case from != Client:
		return violation("the server opens session %d", h.Session)
	case known:
		return violation("session %d is opened twice", h.Session)
	case s.MaxSessions > 0 && len(s.sessions) >= s.MaxSessions:
		return violation("more than %d sessions", s.MaxSessions)
	}
	if s.sessions == nil {
		s.sessions = make([]session, 0, 1)
	}
	s.sessions = slices.Insert(s.sessions, at, session{h.Session, [2]sideState{{window: h.Window}, {window: Window}}})
	return nil
}

func (s *State) end(id uint16) {
	if at, ok := s.find(id); ok {
		s.sessions = slices.Delete(s.sessions, at, at+1)
	}
}

// Begin makes the frame that opens a session.
func (s *State) Begin(id uint16) (Header, error) {
	h := Header{Flag: Syn, Session: id, Length: HeaderSize, Window: Window}
	return h, s.Pass(Client, h)
}

// Sendable reports whether a side may send DATA now.
func (s *State) Sendable(id uint16, side Side) bool {
	h := s.sidesOf(id)
	return h != nil && !h[side].fin && !after(h[side].seq+1, h[side.Other()].window)
}

// Send makes the header of a DATA frame for a packet of n bytes.
func (s *State) Send(id uint16, side Side, n int) (Header, error) {
	return s.frame(id, side, Data, n)
}

// Take records that side has consumed one DATA frame from its peer, which makes room for another.
// If it is time to announce that room, Take returns an ACK frame and true. The caller must then
// send the frame.
func (s *State) Take(id uint16, side Side) (ack Header, due bool) {
	h := s.sidesOf(id)
	if h == nil || h[side].fin {
		return ack, false
	}
	h[side].consumed++
	if h[side].consumed+Window-h[side].window <= ackThreshold {
		return ack, false
	}
	ack, err := s.frame(id, side, Ack, 0)
	return ack, err == nil
}

// Took records a consumed DATA frame, as Take does, but never produces an ACK. Use it when side is
// about to send DATA, because that frame announces the new window anyway.
func (s *State) Took(id uint16, side Side) {
	if h := s.sidesOf(id); h != nil {
		h[side].consumed++
	}
}

// Finish makes the FIN of a side. It returns false if there is none to send.
func (s *State) Finish(id uint16, side Side) (Header, bool) {
	if s.Finished(id, side) {
		return Header{}, false
	}
	h, err := s.frame(id, side, Fin, 0)
	return h, err == nil
}

// frame builds the header of side's next frame, for a payload of n bytes, and records the frame as
// sent. The header allows the peer to send Window frames beyond those that side has consumed.
func (s *State) frame(id uint16, side Side, f Flag, n int) (Header, error) {
	h := Header{Flag: f, Session: id, Length: HeaderSize + n}
	if session := s.sidesOf(id); session != nil {
		mine := &session[side]
		h.Seq, h.Window = mine.seq, mine.consumed+Window
		if f == Data {
			h.Seq++
		}
	}
	return h, s.Pass(side, h)
}
