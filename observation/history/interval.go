package history

import (
	"encoding/binary"
	"math"
	"slices"
	"time"
)

const (
	// Step is the length of an interval. Intervals are aligned to the wall clock, so that those of different nodes match.
	Step = 10 * time.Second
	// Length is how long the history reaches back.
	Length = 24 * time.Hour

	dayIntervals = int64(Length / Step)
)

// indexOf returns the number of the interval that contains t.
func indexOf(t time.Time) int64 { return t.Unix() / int64(Step/time.Second) }

func startOf(index int64) time.Time { return time.Unix(index*int64(Step/time.Second), 0).UTC() }

// Mode is how a bucket pooled its connections. If an interval had several modes, the highest applies.
type Mode uint8

// The modes. Their numbers are part of the format of a Series.
const (
	none     Mode = iota // nothing was recorded
	Pooled               // transaction pooling
	Unpooled             // session pooling only
	Observed             // observe mode, or clients from it remain; the figures are those of their shadows
)

// interval is the use of a bucket in one Step. All figures are in connections unless noted.
type interval struct {
	mode Mode
	// members is the size of the fleet, and answers the number of nodes whose figures are included.
	members, answers uint8
	// atLimit means that a request waited noticeably while its node had no connection left.
	atLimit bool
	limit   int32

	edits, pins, other, running float32 // means
	peak                        float32 // the highest demand, including waiting requests
	wait                        float32 // the longest wait, in seconds

	lasting float32           // the most turns that had lasted for longTurn
	work    float32           // the mean use beyond lasting
	rounds  [horizons]float32 // the highest round beyond lasting, divided by longTurn
	rest    float32           // the most work that running turns beyond lasting had left, divided by longTurn
}

func (v *interval) held() float32 { return v.edits + v.pins + v.other }

// add adds the use of another process or node at the same time.
func (v *interval) add(o *interval) {
	v.mode, v.members = max(v.mode, o.mode), max(v.members, o.members)
	v.answers += o.answers
	v.atLimit = v.atLimit || o.atLimit
	v.limit, v.wait = max(v.limit, o.limit), max(v.wait, o.wait)
	v.edits += o.edits
	v.pins += o.pins
	v.other += o.other
	v.running += o.running
	v.peak += o.peak
	v.lasting += o.lasting
	v.work += o.work
	v.rest += o.rest
	for h := range v.rounds {
		v.rounds[h] += o.rounds[h]
	}
}

// cell is the stored form of an interval. Each figure is one byte on a scale that preserves order.
type cell [cellSize]byte

// The layout of a cell.
const (
	atEdits = iota
	atPins
	atOther
	atRunning
	atPeak
	atWait
	atLasting
	atWork
	atRest
	atRounds
	atFlags  = atRounds + horizons // the mode in two bits, then atLimit, then the members
	atLimit  = atFlags + 1         // two bytes, big-endian
	cellSize = atLimit + 2

	modeMask     = 3
	atLimitBit   = 4
	membersShift = 3
	maxMembers   = math.MaxUint8 >> membersShift
)

// scale has the value of each code: exact up to exactCodes, and then in steps of 4%. The last code is for any higher
// value. Fractional figures are stored in tenths.
var scale = func() (values [256]float32) {
	for code := range values {
		values[code] = float32(code)
		if code > exactCodes {
			values[code] = float32(math.Round(exactCodes * math.Pow(1.04, float64(code-exactCodes))))
		}
	}
	return values
}()

const (
	exactCodes = 128
	// unbounded is a round that could not be measured.
	unbounded = 1e9
)

// codeOf rounds x to a whole number, and returns the lowest code that covers it.
func codeOf(x float32) byte {
	code, _ := slices.BinarySearch(scale[:math.MaxUint8], float32(math.Round(float64(x))))
	return byte(code)
}

// codeAbove is like codeOf, but rounds up everything except the error of a sum.
func codeAbove(x float32) byte { return codeOf(x + 0.49) }

func (v *interval) encode() (c cell) {
	c[atEdits], c[atPins] = codeOf(v.edits), codeOf(v.pins)
	c[atOther] = codeOf(v.other)
	c[atPeak], c[atLasting] = codeOf(v.peak), codeOf(v.lasting)
	c[atRunning], c[atWait] = codeOf(10*v.running), codeOf(10*v.wait)
	c[atWork], c[atRest] = codeAbove(10*v.work), codeAbove(10*v.rest)
	for h, round := range v.rounds {
		c[atRounds+h] = codeAbove(10 * round)
	}
	c[atFlags] = byte(v.mode) | min(v.members, maxMembers)<<membersShift
	if v.atLimit {
		c[atFlags] |= atLimitBit
	}
	binary.BigEndian.PutUint16(c[atLimit:], uint16(min(v.limit, math.MaxUint16)))
	return c
}

func (c *cell) mode() Mode { return Mode(c[atFlags] & modeMask) }

func (c *cell) decode() interval {
	if c.mode() == none {
		return interval{}
	}
	v := interval{
		mode: c.mode(), members: c[atFlags] >> membersShift, answers: 1, atLimit: c[atFlags]&atLimitBit != 0,
		limit: int32(binary.BigEndian.Uint16(c[atLimit:])),
		edits: scale[c[atEdits]], pins: scale[c[atPins]], other: scale[c[atOther]], running: scale[c[atRunning]] / 10,
		peak: scale[c[atPeak]], wait: scale[c[atWait]] / 10,
		lasting: scale[c[atLasting]], work: scale[c[atWork]] / 10, rest: scale[c[atRest]] / 10,
	}
	for h := range v.rounds {
		v.rounds[h] = scale[c[atRounds+h]] / 10
		if c[atRounds+h] == math.MaxUint8 {
			v.rounds[h] = unbounded
		}
	}
	return v
}

// extend makes c cover a later cell too, so that no figure is too low for either. A cell of a lower mode is kept in
// preference, so that observe mode does not distort its neighbors.
func (c *cell) extend(o *cell) {
	switch {
	case o.mode() == none || c.mode() != none && c.mode() < o.mode():
		return
	case c.mode() != o.mode():
		*c = *o
		return
	}
	for i := range atFlags {
		c[i] = max(c[i], o[i])
	}
	c[atFlags] = max(c[atFlags]&^atLimitBit, o[atFlags]&^atLimitBit) | (c[atFlags]|o[atFlags])&atLimitBit
	binary.BigEndian.PutUint16(c[atLimit:], max(binary.BigEndian.Uint16(c[atLimit:]), binary.BigEndian.Uint16(o[atLimit:])))
}
