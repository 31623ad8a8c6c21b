package prepared

import (
	"encoding/binary"
	"slices"

	"sluice.internal/sluice.git/tds"
)

// shift corrects the ordinals of output parameters when the node has replaced a call's procedure.
// For example, sp_prepexec has two more leading parameters than sp_execute, so shift.by is -2. A
// shift applies from call number shift.call until the next shift, so a long run of similar calls
// needs only one.
type shift struct{ call, by int }

// maxShifts limits the memory for a request's ordinal shifts to 4 MB.
const maxShifts = 1 << 18

// setShift sets the offset of output parameter ordinals for a call and those after
// it. Calls must be passed in ascending order.
func (p *Plan) setShift(call, by int) {
	if n := len(p.shifts); n > 0 && p.shifts[n-1].call == call {
		p.shifts = p.shifts[:n-1]
	}
	if p.shiftOf(call) != by {
		p.shifts = append(p.shifts, shift{call, by})
	}
}

func (p *Plan) shiftOf(call int) int {
	i, _ := slices.BinarySearchFunc(p.shifts, call+1, func(s shift, call int) int { return s.call - call })
	if i == 0 {
		return 0
	}
	return p.shifts[i-1].by
}

// shiftOrdinal changes the ordinal of a RETURNVALUE.
func (p *Plan) shiftOrdinal(body []byte, at, by int) error {
	if !p.version.AtLeast(tds.V72) {
		return nil // before TDS 7.2 the token has a length in place of the ordinal
	}
	n := binary.LittleEndian.Uint16(body) + uint16(by)
	return p.overwrite(body, 0, at, binary.LittleEndian.AppendUint16(nil, n))
}
