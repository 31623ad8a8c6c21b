package smp

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// sent is a frame of one side.
type sent struct {
	from Side
	h    Header
}

func frame(from Side, f Flag, id uint16, seq, window uint32) sent {
	return sent{from, Header{Flag: f, Session: id, Length: HeaderSize, Seq: seq, Window: window}}
}

func TestRules(t *testing.T) {
	syn := frame(Client, Syn, 0, 0, 4)
	for name, c := range map[string]struct {
		frames []sent
		wrong  string // expected error for the last frame; "" if it is valid
	}{
		"a session from its begin to its end": {frames: []sent{
			syn, frame(Client, Data, 0, 1, 4), frame(Server, Data, 0, 1, 5), frame(Server, Data, 0, 2, 5),
			frame(Client, Ack, 0, 1, 6), frame(Client, Fin, 0, 1, 6), frame(Server, Fin, 0, 2, 5),
		}},
		"a number is used again":                  {frames: []sent{syn, frame(Client, Fin, 0, 0, 4), frame(Server, Fin, 0, 0, 4), syn, frame(Client, Data, 0, 1, 4)}},
		"an ACK made before DATA comes behind it": {frames: []sent{syn, frame(Client, Data, 0, 1, 6), frame(Client, Ack, 0, 0, 5), frame(Server, Data, 0, 1, 4)}},
		"an ACK behind the end":                   {frames: []sent{syn, frame(Client, Fin, 0, 0, 4), frame(Server, Fin, 0, 0, 4), frame(Client, Ack, 0, 0, 9)}},
		"the server goes on behind a FIN":         {frames: []sent{syn, frame(Client, Fin, 0, 0, 4), frame(Server, Data, 0, 1, 4)}},
		"DATA where no session is":                {frames: []sent{frame(Client, Data, 0, 1, 4)}, wrong: "not open"},
		"FIN where no session is":                 {frames: []sent{frame(Client, Fin, 7, 1, 4)}, wrong: "not open"},
		"SYN twice":                               {frames: []sent{syn, syn}, wrong: "twice"},
		"SYN of the server":                       {frames: []sent{frame(Server, Syn, 0, 0, 4)}, wrong: "the server opens"},
		"DATA is left out":                        {frames: []sent{syn, frame(Client, Data, 0, 2, 4)}, wrong: "after 0"},
		"DATA comes twice":                        {frames: []sent{syn, frame(Client, Data, 0, 1, 4), frame(Client, Data, 0, 1, 4)}, wrong: "after 1"},
		"DATA behind FIN":                         {frames: []sent{syn, frame(Client, Fin, 0, 0, 4), frame(Client, Data, 0, 1, 4)}, wrong: "after its FIN"},
		"more than the window allows": {frames: []sent{
			syn, frame(Server, Data, 0, 1, 4), frame(Server, Data, 0, 2, 4), frame(Server, Data, 0, 3, 4),
			frame(Server, Data, 0, 4, 4), frame(Server, Data, 0, 5, 4),
		}, wrong: "window ends at 4"},
		"too many sessions": {frames: []sent{syn, frame(Client, Syn, 1, 0, 4), frame(Client, Syn, 2, 0, 4)}, wrong: "more than 2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := State{MaxSessions: 2}
			for i, f := range c.frames {
				err := s.Pass(f.from, f.h)
				last := i == len(c.frames)-1
				if !last || c.wrong == "" {
					if err != nil {
						t.Fatalf("frame %d: %v", i, err)
					}
				} else if !errors.Is(err, ErrProtocol) || !strings.Contains(err.Error(), c.wrong) {
					t.Fatalf("%v instead of %q", err, c.wrong)
				}
			}
		})
	}
}

func TestWindowWraps(t *testing.T) {
	s := State{}
	if _, err := s.Begin(3); err != nil {
		t.Fatal(err)
	}
	*s.sidesOf(3) = [2]sideState{{seq: ^uint32(1), window: ^uint32(1), consumed: ^uint32(5)}, {seq: ^uint32(1), window: 1, consumed: ^uint32(0) - 2}}
	for _, want := range []uint32{^uint32(0), 0, 1} {
		if h, err := s.Send(3, Client, 8); err != nil || h.Seq != want {
			t.Fatalf("%+v, %v instead of %d", h, err, want)
		}
	}
	if s.Sendable(3, Client) {
		t.Error("the window is open behind its end")
	}
	if s.Sendable(3, Server) {
		t.Error("the server may send more than it was allowed")
	}
}

func TestAcksAreDueAfterThreeFrames(t *testing.T) {
	s := State{}
	_, _ = s.Begin(0)
	var due []bool
	for range 7 {
		if _, err := s.Send(0, Client, 8); err != nil {
			t.Fatal(err)
		}
		ack, now := s.Take(0, Server)
		if due = append(due, now); now && ack.Flag != Ack {
			t.Errorf("%+v", ack)
		}
	}
	if !slices.Equal(due, []bool{false, false, true, false, false, true, false}) {
		t.Error(due)
	}
}

func TestHeaders(t *testing.T) {
	want := Header{Flag: Data, Session: 0x102, Length: HeaderSize + 9, Seq: 7, Window: 11}
	b := want.Append(nil)
	if got, err := ParseHeader(b); err != nil || got != want {
		t.Fatalf("%+v, %v", got, err)
	}
	for name, spoil := range map[string]func(b []byte){
		"another protocol":  func(b []byte) { b[0] = 0x10 },
		"two flags":         func(b []byte) { b[1] = 6 },
		"no flag":           func(b []byte) { b[1] = 0 },
		"FIN with data":     func(b []byte) { b[1] = byte(Fin) },
		"DATA without any":  func(b []byte) { b[4] = HeaderSize },
		"DATA beyond a TDS": func(b []byte) { b[6] = 1 },
		"an absurd length":  func(b []byte) { b[7] = 0xFF },
	} {
		c := slices.Clone(b)
		spoil(c)
		if h, err := ParseHeader(c); !errors.Is(err, ErrProtocol) {
			t.Errorf("%s: %+v, %v", name, h, err)
		}
	}
	if _, err := ParseHeader(b[:15]); !errors.Is(err, tds.ErrShort) {
		t.Error(err)
	}
}

// FuzzState feeds frames of both sides, as bytes, to a State.
func FuzzState(f *testing.F) {
	f.Add([]byte{0, 1, 0, 0, 4, 0, 8, 0, 1, 4, 1, 8, 0, 1, 4, 0, 4, 0, 0, 0, 1, 4, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		const most = 5
		s := State{MaxSessions: most}
		for ; len(b) >= 5; b = b[5:] {
			raw := Header{Flag: Flag(b[1]), Session: uint16(b[2]), Length: HeaderSize, Seq: uint32(b[3]), Window: uint32(b[4])}
			if raw.Flag == Data {
				raw.Length += tds.HeaderSize
			}
			h, err := ParseHeader(raw.Append(nil))
			if err != nil {
				continue
			}
			if s.Pass(Side(b[0]&1), h) != nil {
				return
			}
			if s.Open() > most {
				t.Fatalf("%d sessions are open", s.Open())
			}
			for _, id := range s.Sessions() {
				for _, side := range []Side{Client, Server} {
					if x := s.sidesOf(id); after(x[side].seq, x[side.Other()].window) {
						t.Fatalf("session %d: the %v has sent %d, allowed were %d", id, side, x[side].seq, x[side.Other()].window)
					}
				}
				if s.Finished(id, Client) && s.Finished(id, Server) {
					t.Fatalf("session %d has ended and is open", id)
				}
			}
		}
	})
}
