package tds

import (
	"encoding/binary"
	"fmt"
)

// RecoveryData is what a client sends to resume its session after losing the connection. It is the
// data of FeatureSessionRecovery in the new LOGIN7 (MS-TDS 2.2.6.4). Initial describes the session
// just after its first login, and Current holds the changes since then.
type RecoveryData struct{ Initial, Current RecoveryRecord }

// RecoveryRecord is the initial or current session state in RecoveryData.
// Current may omit values that are the same as in Initial.
type RecoveryRecord struct {
	Database, Language string
	Collation          []byte // 5 bytes, or none
	States             []SessionStateValue
}

// Append appends the encoded data of FeatureSessionRecovery.
func (d RecoveryData) Append(dst []byte) []byte {
	for _, r := range [...]RecoveryRecord{d.Initial, d.Current} {
		at := len(dst)
		dst = appendBVarchar(append(dst, 0, 0, 0, 0), r.Database)
		dst = append(append(dst, byte(len(r.Collation))), r.Collation...)
		dst = AppendSessionStates(appendBVarchar(dst, r.Language), r.States)
		binary.LittleEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst
}

// DecodeRecoveryData parses the data of FeatureSessionRecovery. Values alias b.
func DecodeRecoveryData(b []byte) (d RecoveryData, err error) {
	c := cursor{b: b}
	for _, r := range [...]*RecoveryRecord{&d.Initial, &d.Current} {
		n := c.u32()
		if c.err == nil && n > uint32(len(c.b)) {
			return d, fmt.Errorf("recovery record of %d bytes: %w", n, ErrShort)
		}
		if err := r.decode(c.take(int(n))); err != nil {
			return d, err
		}
	}
	if c.err != nil {
		return d, fmt.Errorf("recovery data: %w", c.err)
	}
	if len(c.b) > 0 {
		return d, fmt.Errorf("tds: %d bytes behind the recovery data", len(c.b))
	}
	return d, nil
}

func (r *RecoveryRecord) decode(b []byte) (err error) {
	c := cursor{b: b}
	r.Database = c.bVarchar()
	r.Collation = c.take(int(c.u8()))
	r.Language = c.bVarchar()
	if c.err != nil {
		return fmt.Errorf("recovery record: %w", c.err)
	}
	if n := len(r.Collation); n != 0 && n != 5 {
		return fmt.Errorf("tds: a collation of %d bytes", n)
	}
	r.States, err = DecodeSessionStates(c.b)
	return err
}

// State returns the latest value of a state, ok false if there is none.
func (d RecoveryData) State(id byte) (value []byte, ok bool) {
	for _, r := range [...]RecoveryRecord{d.Current, d.Initial} {
		for _, s := range r.States {
			if s.ID == id {
				return s.Value, true
			}
		}
	}
	return nil, false
}
