package tsql

import (
	"encoding/binary"
	"maps"
	"strings"
)

// Restore applies a client's recovery data to a session that has just logged in. states holds the
// values, by ID, that States reported in the earlier session. It returns false if States cannot
// have produced them.
func (s *Session) Restore(database, language string, states map[byte][]byte) bool {
	if database != "" {
		if s.db = s.eng.cat.db(database); s.db == nil {
			return false
		}
	}
	o := &s.opts
	if language != "" {
		l, ok := languages[strings.ToLower(language)]
		if !ok {
			return false
		}
		o.language = l.name
	}
	sizes := map[byte]int{stateOptions: 9, stateDates: 2, stateDeadlock: 1, stateTimeout: 4, stateIsolation: 1, stateTextSize: 4}
	for id, v := range states {
		if n, fixed := sizes[id]; fixed && len(v) != n {
			return false
		}
		le := binary.LittleEndian
		switch id {
		case stateOptions:
			o.flags = maps.Clone(o.flags)
			on := le.Uint32(v)
			for name, bit := range stateFlags {
				o.flags[name] = on&bit != 0
			}
			o.flags["IMPLICIT_TRANSACTIONS"] = v[8]&2 != 0
		case stateDates:
			if v[0] < 1 || v[0] > 7 || v[1] < 1 || int(v[1]) > len(dateOrders) {
				return false
			}
			o.dateFirst, o.dateFormat = int(v[0]), dateOrders[v[1]-1]
		case stateDeadlock:
			o.deadlock = int64(int8(v[0]))
		case stateTimeout:
			o.lockTimeout = int(int32(le.Uint32(v)))
		case stateIsolation:
			if _, ok := isolationNames[v[0]]; !ok {
				return false
			}
			o.isolation = v[0]
		case stateTextSize:
			o.textSize = int64(int32(le.Uint32(v)))
		case stateContext:
			s.context = v
			if len(v) == 0 {
				s.context = nil
			}
		case stateUnrecoverable:
			if len(v) != 1 || v[0] != 0 {
				return false
			}
		default:
			return false
		}
	}
	return true
}
