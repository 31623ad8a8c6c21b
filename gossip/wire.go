package gossip

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"time"
)

// Metadata and values start with a format version, so that later formats can be
// recognized.
const (
	metaFormat    = 1
	entriesFormat = 1
)

// Ages are encoded in units of ageUnit, and capped at maxAge.
const (
	ageUnit = 100 * time.Millisecond
	maxAge  = 24 * time.Hour
)

// reader decodes fields from untrusted bytes. After the first error, the bad flag
// stays set and all further fields are empty.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.bad = true
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

// field returns a slice of the input, not a copy.
func (r *reader) field(most int) []byte {
	n := r.uvarint()
	if n > uint64(most) || n > uint64(len(r.b)) {
		r.bad, r.b = true, nil
		return nil
	}
	f := r.b[:n:n]
	r.b = r.b[n:]
	return f
}

func appendField[T string | []byte](b []byte, f T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(f))), f...)
}

func uvarintLen(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// fieldLen returns the size that appendField gives a field of n bytes.
func fieldLen(n int) int { return n + uvarintLen(uint64(n)) }

// meta is the metadata that memberlist distributes for each member.
type meta struct {
	protocol int
	name     string
	info     Info
}

func (m meta) encode() ([]byte, error) {
	b := binary.AppendUvarint([]byte{metaFormat}, uint64(m.protocol))
	for _, s := range []string{m.name, m.info.PeerAddr, m.info.Version, m.info.Witnesses, m.info.Config, m.info.Settings} {
		b = appendField(b, s)
	}
	if len(b) > maxMeta {
		return nil, fmt.Errorf("%w: name and info have %d bytes, %d too many: %w", errConfig, len(b), len(b)-maxMeta, errTooLarge)
	}
	return b, nil
}

// decodeMeta ignores unknown trailing fields. For a member with another protocol
// version, it fills in only protocol and name.
func decodeMeta(b []byte, protocol int) (meta, error) {
	r := reader{b: b}
	var m meta
	if f := r.byte(); r.bad || f != metaFormat {
		return m, fmt.Errorf("%w member metadata", errMalformed)
	}
	p := r.uvarint()
	m.name = string(r.field(maxMeta))
	if r.bad || p > 1<<30 || !printable(m.name, maxID) {
		return meta{}, fmt.Errorf("%w member metadata", errMalformed)
	}
	m.protocol = int(p)
	if m.protocol != protocol {
		return m, nil
	}
	for _, s := range []*string{&m.info.PeerAddr, &m.info.Version, &m.info.Witnesses, &m.info.Config, &m.info.Settings} {
		*s = string(r.field(maxMeta))
	}
	if r.bad {
		return meta{}, fmt.Errorf("%w member metadata", errMalformed)
	}
	return m, nil
}

// Gossip packets and the full state encode values in the same way, as a header followed
// by one group per writer:
//
//	format, protocol
//	ID, number of entries, then for each: key, version, age, value

func appendHeader(b []byte, protocol int) []byte {
	return binary.AppendUvarint(append(b, entriesFormat), uint64(protocol))
}

// maxHeader, groupLen and entryLen are upper bounds on the encoded size of a header, a
// group header and an entry.
const maxHeader = 1 + 5

func groupLen(id string) int { return fieldLen(len(id)) + 2 }

func entryLen(key string, e entry) int {
	return fieldLen(len(key)) + uvarintLen(e.version) + 3 + fieldLen(len(e.value))
}

func appendGroup(b []byte, id string, entries int) []byte {
	return binary.AppendUvarint(appendField(b, id), uint64(entries))
}

func appendEntry(b []byte, key string, e entry, now time.Time) []byte {
	b = binary.AppendUvarint(appendField(b, key), e.version)
	age := min(max(now.Sub(e.at), 0), maxAge)
	b = binary.AppendUvarint(b, uint64(age/ageUnit))
	return appendField(b, e.value)
}

// decodeEntries calls visit for each entry, and stops at the first malformed one. The
// slices alias b.
func decodeEntries(b []byte, protocol int, visit func(id, key []byte, version uint64, age time.Duration, value []byte)) error {
	r := reader{b: b}
	if f := r.byte(); r.bad || f != entriesFormat {
		return fmt.Errorf("%w values", errMalformed)
	}
	if p := r.uvarint(); r.bad || p != uint64(protocol) {
		return fmt.Errorf("values: %w", errOtherProtocol)
	}
	for len(r.b) > 0 {
		id := r.field(maxID)
		for n := r.uvarint(); n > 0 && !r.bad; n-- {
			key := r.field(maxKey)
			version := r.uvarint()
			age := time.Duration(min(r.uvarint(), uint64(maxAge/ageUnit))) * ageUnit
			value := r.field(maxEntry)
			if !r.bad {
				visit(id, key, version, age, value)
			}
		}
		if r.bad || len(id) == 0 {
			return fmt.Errorf("%w values", errMalformed)
		}
	}
	return nil
}
