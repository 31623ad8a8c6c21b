package tsql

import (
	"encoding/binary"
	"math/big"
	"math/bits"
)

// valueToBytes returns the bytes of a value, most significant first.
func valueToBytes(v Value, t typ) []byte {
	if b, ok := v.([]byte); ok {
		return b
	}
	size := map[kind]int{kTinyInt: 1, kSmallInt: 2, kInt: 4}[t.kind]
	if size == 0 {
		size = 8
	}
	return binary.BigEndian.AppendUint64(nil, uint64(num(v)))[8-size:]
}

// valueFromBytes converts bytes, most significant first, to a value of type t.
func valueFromBytes(b []byte, t typ) Value {
	switch {
	case t.isBinary():
		return b
	case t.kind == kTinyInt:
		return int64(b[0])
	}
	n := int64(0)
	if b[0]&0x80 != 0 {
		n = -1
	}
	for _, x := range b {
		n = n<<8 | int64(x)
	}
	return n
}

// bitFuncs are the functions on the bits of whole numbers and binary values.
func bitFuncs(m map[string]scalarFunc) {
	shift := func(left bool) func(*ectx, []Value, []typ) (Value, error) {
		return func(_ *ectx, v []Value, t []typ) (Value, error) {
			b, by := valueToBytes(v[0], t[0]), num(v[1])
			n, far := new(big.Int).SetBytes(b), uint(min(uint64(max(by, -by)), uint64(8*len(b))))
			if left == (by >= 0) { // a negative count shifts the other way
				n.Lsh(n, far)
			} else {
				n.Rsh(n, far)
			}
			n.And(n, new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))), big.NewInt(1)))
			return valueFromBytes(n.FillBytes(make([]byte, len(b))), t[0]), nil
		}
	}
	m["LEFT_SHIFT"] = scalarFunc{2, 2, "a", sameType, false, false, false, shift(true)}
	m["RIGHT_SHIFT"] = scalarFunc{2, 2, "a", sameType, false, false, false, shift(false)}
	m["BIT_COUNT"] = scalarFunc{1, 1, "a", fixed(tBigInt), false, false, false, func(_ *ectx, v []Value, t []typ) (Value, error) {
		n := 0
		for _, x := range valueToBytes(v[0], t[0]) {
			n += bits.OnesCount8(x)
		}
		return int64(n), nil
	}}
	// place returns a bit's byte index and mask. Bit 0 is in the last byte.
	place := func(b []byte, at int64) (i int, mask byte, err error) {
		if at < 0 || at >= int64(8*len(b)) {
			return 0, 0, errf(50000, "The value has no bit %d.", at)
		}
		return len(b) - 1 - int(at/8), 1 << (at % 8), nil
	}
	m["GET_BIT"] = scalarFunc{2, 2, "a", fixed(tBit), false, false, false, func(_ *ectx, v []Value, t []typ) (Value, error) {
		b := valueToBytes(v[0], t[0])
		i, mask, err := place(b, num(v[1]))
		if err != nil {
			return nil, err
		}
		return b[i]&mask != 0, nil
	}}
	m["SET_BIT"] = scalarFunc{2, 3, "a", sameType, false, false, false, func(_ *ectx, v []Value, t []typ) (Value, error) {
		b := append([]byte(nil), valueToBytes(v[0], t[0])...)
		i, mask, err := place(b, num(v[1]))
		if err != nil {
			return nil, err
		}
		if b[i] |= mask; len(v) == 3 && num(v[2]) == 0 {
			b[i] &^= mask
		}
		return valueFromBytes(b, t[0]), nil
	}}
}
