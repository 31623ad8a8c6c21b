package recovery

import (
	"encoding/binary"
	"errors"

	"sluice.internal/sluice.git/tds"
)

// Drivers store state values by ID, without interpreting them. mssql-jdbc mishandles a value whose
// length changes. It returns a shortened value at its greatest earlier length, and it counts an
// unrecoverable value twice if the value grows.
//
// So each ID has a fixed length, below 255 bytes. A separate ID carries the unrecoverable flag.
const (
	recoverabilityID = 0xD0 // ID of the state that says whether the session is recoverable; its value is the last SeqNo
	partID           = 0xD1 // ID of the first part of the sealed session
	maxParts         = 16   // maximum number of parts
	partLen          = 128  // bytes in each part
	headLen          = 2    // bytes at the start of the first part that hold the total length
)

// ErrTooLong means that a session is too large for the client to carry.
var ErrTooLong = errors.New("recovery: the session state is too large")

// Seal encrypts a session and returns it as state values.
func (k *Key) Seal(session []byte) ([]tds.SessionStateValue, error) {
	size := headLen + len(session) + overhead
	if size > maxParts*partLen {
		return nil, ErrTooLong
	}
	b := make([]byte, headLen, (size+partLen-1)/partLen*partLen)
	binary.LittleEndian.PutUint16(b, uint16(size))
	b, err := k.seal(b, session)
	if err != nil {
		return nil, err
	}
	b = b[:cap(b)]
	states := make([]tds.SessionStateValue, 0, len(b)/partLen)
	for i := 0; len(b) > 0; i++ {
		states = append(states, tds.SessionStateValue{ID: partID + byte(i), Value: b[:partLen]})
		b = b[partLen:]
	}
	return states, nil
}

// Open returns the session state from a client's recovery data.
func (b Bound) Open(d tds.RecoveryData) ([]byte, error) {
	var sealed []byte
	for i, size := 0, headLen; len(sealed) < size; i++ {
		v, ok := d.State(partID + byte(i))
		if !ok || i == maxParts || len(v) != partLen {
			return nil, ErrForeign
		}
		if sealed = append(sealed, v...); i == 0 {
			if size = int(binary.LittleEndian.Uint16(v)); size < headLen+overhead {
				return nil, ErrForeign
			}
		}
		if len(sealed) >= size {
			return b.open(sealed[headLen:size])
		}
	}
	return nil, ErrForeign
}

// Tie returns the state value for a SESSIONSTATE token that marks the session as recoverable or
// unrecoverable. The value holds the sequence number seq. The next node reads the number with LastSeq
// and continues from there, because drivers ignore values with older numbers.
func Tie(seq uint32) tds.SessionStateValue {
	return tds.SessionStateValue{ID: recoverabilityID, Value: binary.LittleEndian.AppendUint32(nil, seq)}
}

// Sealed reports whether a client's recovery data came from a node rather than from SQL Server. It
// only looks for the state value that Tie makes. Open verifies the data.
func Sealed(d tds.RecoveryData) bool {
	_, ok := d.State(recoverabilityID)
	return ok
}

// maxSeq is where sequence numbers wrap around, far below the value that disables recovery.
const maxSeq = 1 << 30

// LastSeq returns the last SeqNo that the client received.
func LastSeq(d tds.RecoveryData) uint32 {
	if v, ok := d.State(recoverabilityID); ok && len(v) == 4 {
		return binary.LittleEndian.Uint32(v) % maxSeq
	}
	return 0
}
