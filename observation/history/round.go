package history

import (
	"math"
	"time"
)

// roundInterval is how often rounds are measured.
const roundInterval = time.Second

// A round is the time that the recently active clients need for one turn each. A client sends no further request while
// it waits, so a queue holds at most one round.
type round struct {
	lengths [horizons]float32 // in ticks
	// atLeast has how many of its turns take at least 1, 2, ... seconds.
	atLeast [longTurn / second]uint16
}

// add adds that many turns of one length to the round of every horizon.
func (r *round) add(length tick, turns int) {
	for h := range r.lengths {
		r.lengths[h] += float32(length) * float32(turns)
	}
	for i := range length / second {
		r.atLeast[i] = uint16(min(int(r.atLeast[i])+turns, math.MaxUint16))
	}
}

// beyond returns the round of each horizon without that many of its longest turns, divided by longTurn.
func (r *round) beyond(longest int) (lengths [horizons]float32) {
	var omitted float32
	for _, turns := range r.atLeast {
		omitted += float32(min(int(turns), longest)) * float32(second)
	}
	for h, length := range r.lengths {
		lengths[h] = (length - omitted) / float32(longTurn)
	}
	return lengths
}
