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
	maxSealed        = 2048 // maximum bytes in all parts of the sealed session
	headLen          = 2    // bytes at the start of the first part that hold the total length
)

// Layout says how a sealed session is divided into state values.
type Layout struct {
	firstID byte
	partLen int
}

// Update is the layout for SESSIONSTATE tokens. A client that logged in before 0.20.0 has its login response in it too.
func Update() Layout { return Layout{firstID: 0xD1, partLen: 128} }

// Initial is the layout for the login response, where mssql-jdbc 10.2 and 11.2 read a value's length as a signed byte.
// It has IDs of its own, so that no ID changes its length when a client passes between versions.
func Initial() Layout { return Layout{firstID: 0xE1, partLen: 127} }

// errTooLong means that a session is too large for the client to carry.
var errTooLong = errors.New("recovery: the session state is too large")

// Seal encrypts a session and returns it as state values.
func (k *Key) Seal(session []byte, l Layout) ([]tds.SessionStateValue, error) {
	size := headLen + len(session) + overhead
	if size > maxSealed {
		return nil, errTooLong
	}
	b := make([]byte, headLen, (size+l.partLen-1)/l.partLen*l.partLen)
	binary.LittleEndian.PutUint16(b, uint16(size))
	b, err := k.seal(b, session)
	if err != nil {
		return nil, err
	}
	b = b[:cap(b)]
	states := make([]tds.SessionStateValue, 0, len(b)/l.partLen)
	for i := 0; len(b) > 0; i++ {
		states = append(states, tds.SessionStateValue{ID: l.firstID + byte(i), Value: b[:l.partLen]})
		b = b[l.partLen:]
	}
	return states, nil
}

// newestLayout returns the layout of the newest session in d. A driver may keep the response to a recovery's login among
// its current values, where a later update supersedes it.
func newestLayout(d tds.RecoveryData) Layout {
	if _, ok := (tds.RecoveryData{Current: d.Current}).State(Update().firstID); ok {
		return Update()
	}
	if _, ok := d.State(Initial().firstID); ok {
		return Initial()
	}
	return Update()
}

// Open returns the session state from a client's recovery data.
func (b Bound) Open(d tds.RecoveryData) ([]byte, error) {
	l := newestLayout(d)
	var sealed []byte
	for id, size := l.firstID, headLen; ; id++ {
		v, ok := d.State(id)
		if !ok || len(v) != l.partLen {
			return nil, errForeign
		}
		if sealed = append(sealed, v...); id == l.firstID {
			if size = int(binary.LittleEndian.Uint16(v)); size < headLen+overhead || size > maxSealed {
				return nil, errForeign
			}
		}
		if len(sealed) >= size {
			return b.open(sealed[headLen:size])
		}
	}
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
