package smp

import "encoding/binary"

// encodedSession is the binary form of a session. Different releases exchange it in an upgrade, so it
// must not change.
type encodedSession struct {
	ID    uint16
	Sides [2]encodedSide
}

type encodedSide struct {
	Seq, Window, Consumed uint32
	Fin                   bool
}

// MarshalBinary encodes the open sessions, so that another process can continue the connection.
func (s *State) MarshalBinary() ([]byte, error) {
	all := make([]encodedSession, len(s.sessions))
	for i, o := range s.sessions {
		all[i].ID = o.id
		for side, h := range o.sides {
			all[i].Sides[side] = encodedSide{h.seq, h.window, h.consumed, h.fin}
		}
	}
	return binary.Append(nil, binary.LittleEndian, all)
}

// UnmarshalBinary replaces the open sessions. It keeps and enforces MaxSessions.
func (s *State) UnmarshalBinary(b []byte) error {
	var all []session
	for len(b) > 0 {
		var e encodedSession
		n, err := binary.Decode(b, binary.LittleEndian, &e)
		if err != nil || len(all) > 0 && (e.ID <= all[len(all)-1].id || len(all) == s.MaxSessions) {
			return violation("invalid encoding of session %d", e.ID)
		}
		o := session{id: e.ID}
		for side, h := range e.Sides {
			o.sides[side] = sideState{h.Seq, h.Window, h.Consumed, h.Fin}
		}
		all = append(all, o)
		b = b[n:]
	}
	s.sessions = all
	return nil
}
