package statement

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// serializedVersion is the version of the serialized settings. Settings move
// between nodes with their client, and a fleet may mix releases, so any
// addition needs a new version. A node rejects a version that it does not
// know.
const serializedVersion = 1

// serializedFlags lists the ON/OFF options in the order of their serialized bits.
var serializedFlags = [...]Option{
	AnsiNulls, AnsiPadding, AnsiWarnings, ArithAbort, ArithIgnore, ConcatNullYieldsNull, NumericRoundAbort, QuotedIdentifier,
	CursorCloseOnCommit, AnsiNullDfltOn, AnsiNullDfltOff, NoCount, XactAbort, ImplicitTransactions, RemoteProcTransactions, ResultSetCaching,
}

// Presence bits of the optional values.
const (
	carriesLockTimeout = 1 << iota
	carriesCostLimit
)

// errNotCarried means that settings cannot be serialized for another node, or
// parsed from one.
var errNotCarried = errors.New("statement: settings cannot be restored")

// AppendCarried serializes settings for another node. It fails for settings
// that the format cannot represent: an unknown option, an option that is ON and
// not in serializedFlags, or a read-only session context key.
func (s *Settings) AppendCarried(dst []byte) ([]byte, error) {
	if s.unknown != 0 || s.on&offAtLogin != 0 || hasReadOnly(s.keys) {
		return dst, errNotCarried
	}
	known, on := uint16(0), uint16(0)
	for bit, o := range serializedFlags {
		if s.known.Has(o) {
			known |= 1 << bit
		}
		if s.on.Has(o) {
			on |= 1 << bit
		}
	}
	values := byte(0)
	if s.known.Has(LockTimeout) {
		values |= carriesLockTimeout
	}
	if s.known.Has(CostLimit) {
		values |= carriesCostLimit
	}
	dst = binary.LittleEndian.AppendUint16(append(dst, serializedVersion), known)
	dst = binary.LittleEndian.AppendUint16(dst, on)
	dst = append(dst, values, s.isolation, s.dateFirst, s.dateFormat, byte(s.deadlock))
	for _, n := range [...]int32{s.lockTimeout, s.textSize, s.rowCount, s.costLimit} {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(n))
	}
	for _, text := range [...]string{s.database, s.language, s.contextInfo, s.keys} {
		if len(text) > maxSerializedText {
			return dst, errNotCarried
		}
		dst = append(binary.LittleEndian.AppendUint16(dst, uint16(len(text))), text...)
	}
	return dst, nil
}

// maxSerializedText limits each string, in bytes. The longest is the session
// context.
const maxSerializedText = 2 * maxContextBytes

// ParseCarried parses the output of AppendCarried, which must fill b exactly.
func ParseCarried(b []byte) (s Settings, err error) {
	const fixed = 1 + 2 + 2 + 5 + 4*4
	if len(b) < fixed || b[0] != serializedVersion {
		return s, fmt.Errorf("%w: %d bytes", errNotCarried, len(b))
	}
	known, on := binary.LittleEndian.Uint16(b[1:]), binary.LittleEndian.Uint16(b[3:])
	for bit, o := range serializedFlags {
		s.known |= Options(known>>bit&1) << o
		s.on |= Options(on>>bit&1) << o
	}
	values := b[5]
	s.known |= Options(values&carriesLockTimeout) << LockTimeout
	s.known |= Options(values&carriesCostLimit/carriesCostLimit) << CostLimit
	s.isolation = b[6]
	s.dateFirst = b[7]
	s.dateFormat = b[8]
	s.deadlock = int8(b[9])
	for i, n := range [...]*int32{&s.lockTimeout, &s.textSize, &s.rowCount, &s.costLimit} {
		*n = int32(binary.LittleEndian.Uint32(b[10+4*i:]))
	}
	b = b[fixed:]
	for _, text := range [...]*string{&s.database, &s.language, &s.contextInfo, &s.keys} {
		if len(b) < 2 || len(b)-2 < int(binary.LittleEndian.Uint16(b)) {
			return Settings{}, fmt.Errorf("%w: truncated", errNotCarried)
		}
		n := int(binary.LittleEndian.Uint16(b))
		*text, b = string(b[2:2+n]), b[2+n:]
	}
	if len(b) > 0 || values >= 2*carriesCostLimit || !s.valid() {
		return Settings{}, fmt.Errorf("%w: no such settings", errNotCarried)
	}
	return s, nil
}

// valid reports whether a client could have produced these settings. Values
// that are replayed as SQL text must have the expected form.
func (s *Settings) valid() bool {
	switch {
	case s.on&^s.known != 0, s.isolation == ReadCommitted || int(s.isolation) >= len(isolationNames),
		s.dateFirst > 7, int(s.dateFormat) > len(dateFormats), s.deadlock < -10 || s.deadlock > 10,
		!s.known.Has(LockTimeout) && s.lockTimeout != 0, !s.known.Has(CostLimit) && s.costLimit != 0,
		len(s.database) > maxSerializedText || len(s.language) > maxSerializedText || len(s.keys) > maxContextBytes:
		return false
	}
	if digits, ok := strings.CutPrefix(s.contextInfo, "0x"); s.contextInfo != "" && (!ok || strings.Trim(digits, "0123456789ABCDEF") != "") {
		return false
	}
	again := Settings{}
	for _, e := range splitKeys(s.keys) {
		key, literal, ok := strings.Cut(e, keyEnd)
		wellFormed := ok && literal != "" && strings.TrimSpace(literal) == literal
		if !wellFormed || hasReadOnly(e) || !again.storeKey(key, literal) {
			return false
		}
	}
	return again.keys == s.keys
}
