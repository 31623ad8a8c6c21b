// Package smp is the Session Multiplex Protocol (MC-SMP), by which several
// sessions of one login share a connection. SQL Server's drivers call this MARS.
// State holds the rules and does no I/O; Mux exposes each session as a net.Conn.
package smp

import (
	"encoding/binary"
	"errors"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// Flag is the type of a frame. A frame has exactly one flag.
type Flag byte

// The kinds of frames (MC-SMP 2.2.1.1).
const (
	Syn  Flag = 1 // opens a session
	Ack  Flag = 2 // announces a new window
	Fin  Flag = 4 // its sender will not use the session any more
	Data Flag = 8 // carries one TDS packet
)

func (f Flag) String() string {
	switch f {
	case Syn:
		return "SYN"
	case Ack:
		return "ACK"
	case Fin:
		return "FIN"
	case Data:
		return "DATA"
	}
	return fmt.Sprintf("0x%02x", byte(f))
}

// ID is the first byte of each frame. No TDS packet begins with it.
const ID = 0x53

const (
	// HeaderSize is the size of a frame's header in bytes.
	HeaderSize = 16
	// MaxFrame is the largest frame: one that carries the largest packet.
	MaxFrame = HeaderSize + tds.MaxPacketSize
)

// ErrProtocol means that a peer violated the protocol, which makes the
// connection unusable.
var ErrProtocol = errors.New("smp: protocol error")

func violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, args...))
}

// Header is a frame's header. Length includes the header itself.
type Header struct {
	Flag    Flag
	Session uint16
	Length  int
	Seq     uint32 // sequence number of the sender's last DATA frame, this one included
	Window  uint32 // the largest Seq that the sender is ready to receive
}

// ParseHeader reads a header from the first HeaderSize bytes of b.
func ParseHeader(b []byte) (Header, error) {
	if len(b) < HeaderSize {
		return Header{}, fmt.Errorf("smp header: %w", tds.ErrShort)
	}
	n := binary.LittleEndian.Uint32(b[4:])
	h := Header{
		Flag: Flag(b[1]), Session: binary.LittleEndian.Uint16(b[2:]), Length: int(min(n, 1<<30)),
		Seq: binary.LittleEndian.Uint32(b[8:]), Window: binary.LittleEndian.Uint32(b[12:]),
	}
	switch {
	case b[0] != ID:
		return h, violation("a frame begins with 0x%02x", b[0])
	case h.Flag != Syn && h.Flag != Ack && h.Flag != Fin && h.Flag != Data:
		return h, violation("flags %v", h.Flag)
	case h.Flag != Data && n != HeaderSize:
		return h, violation("%v of %d bytes", h.Flag, n)
	case n < HeaderSize+tds.HeaderSize && h.Flag == Data, n > MaxFrame:
		return h, violation("DATA of %d bytes", n)
	}
	return h, nil
}

// Append appends the header's bytes.
func (h Header) Append(dst []byte) []byte {
	dst = append(dst, ID, byte(h.Flag))
	dst = binary.LittleEndian.AppendUint16(dst, h.Session)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(h.Length))
	dst = binary.LittleEndian.AppendUint32(dst, h.Seq)
	return binary.LittleEndian.AppendUint32(dst, h.Window)
}
