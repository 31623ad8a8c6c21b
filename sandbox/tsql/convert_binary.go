package tsql

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Microsoft documents only that a value survives a conversion to binary and back. The layouts here follow
// published observations.

// scalarBytes returns the binary form of a number or a time, or nil for other values.
func scalarBytes(v Value, from typ) []byte {
	be := binary.BigEndian
	switch x := v.(type) {
	case bool, int64:
		n, _ := toInt(x)
		return be.AppendUint64(nil, uint64(n))[8-min(from.maxLength(), 8):]
	case Money:
		return be.AppendUint64(nil, uint64(x))[8-from.maxLength():]
	case float64:
		if from.kind == kReal {
			return be.AppendUint32(nil, math.Float32bits(float32(x)))
		}
		return be.AppendUint64(nil, math.Float64bits(x))
	case Decimal:
		n := x.rescale(from.scale)
		digits := n.FillBytes(make([]byte, 4*max(1, (n.BitLen()+31)/32)))
		slices.Reverse(digits)
		return append([]byte{from.prec, from.scale, 0, byte(boolInt(n.Sign() >= 0))}, digits...)
	case time.Time:
		return timeBytes(x, from)
	}
	return nil
}

func timeBytes(v time.Time, from typ) []byte {
	be, le := binary.BigEndian, binary.LittleEndian
	_, offset := v.Zone()
	if from.kind == kDateTimeOffset {
		v = v.UTC()
	}
	days, ticks := toTicks(v)/ticksPerDay, toTicks(v)%ticksPerDay
	since1900 := days - toTicks(baseDate)/ticksPerDay
	date := le.AppendUint32(nil, uint32(days))[:3]
	switch from.kind {
	case kDate:
		return date
	case kSmallDateTime:
		return be.AppendUint16(be.AppendUint16(nil, uint16(since1900)), uint16(ticks/600_000_000))
	case kDateTime: // in units of 1/300 second
		return be.AppendUint32(be.AppendUint32(nil, uint32(since1900)), uint32((ticks*3+50_000)/100_000))
	}
	b := le.AppendUint64([]byte{from.scale}, uint64(ticks/int64(math.Pow10(7-int(from.scale)))))[:1+tds.TimeSize(from.scale)]
	if from.kind != kTime {
		b = append(b, date...)
	}
	if from.kind == kDateTimeOffset {
		b = le.AppendUint16(b, uint16(offset/60))
	}
	return b
}

// fitLeft pads or truncates b on the left, as a conversion to binary does for all types but strings.
func fitLeft(b []byte, to typ) []byte {
	switch {
	case to.kind == kBinary && len(b) < to.size:
		return append(make([]byte, to.size-len(b)), b...)
	case !to.isMax() && len(b) > to.size:
		return b[len(b)-to.size:]
	}
	return b
}
