package tds

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// randomResult is a result set whose rows mostly repeat the layout of the row
// before. Rows with a different layout often still have the same size.
func randomResult(rng *rand.Rand) (stream []byte, rows int) {
	widths := []int{1, 2, 3, 5, 8, 9, 63, 64, 65, 130}
	cols := make([]Column, widths[rng.IntN(1+rng.IntN(len(widths)))])
	choices := make([][]string, len(cols))
	rare := rng.IntN(4) == 0
	for i := range cols {
		switch pick := rng.IntN(4); {
		case pick == 0 && rare:
			v := walkValues[rng.IntN(len(walkValues))]
			cols[i].Type, choices[i] = v.typ, v.values
		case pick <= 1:
			cols[i].Type, choices[i] = TypeInfo{ID: TypeIntN, Size: 4}, []string{"\x00", "\x01\x00", "\x02\x01\xD1"}
		case pick == 2:
			// Lengths 1 and 257 differ only in their second byte.
			cols[i].Type = TypeInfo{ID: TypeBigVarBinary, Size: 500}
			choices[i] = []string{"\xFF\xFF", "\x00\x00", "\x01\x00\xD2", "\x02\x00\x01\x00"}
			if rare {
				choices[i] = append(choices[i], "\x01\x01"+string(bytes.Repeat([]byte{0xD1}, 257)))
			}
		default:
			cols[i].Type, choices[i] = TypeInfo{ID: TypeInt1, Size: 1}, []string{"\x00", "\x01", "\xD1"}
		}
	}
	values := make([]string, len(cols))
	change := func(i int) {
		if values[i] = choices[i][rng.IntN(len(choices[i]))]; rng.IntN(8) == 0 {
			values[i] = ""
		}
	}
	for i := range values {
		change(i)
	}
	stream, rows = AppendColMetadata(nil, cols, V74), rng.IntN(30+600/len(cols))
	row, period := compactRow(values...), 1+rng.IntN(60)
	for range rows {
		if rng.IntN(period) == 0 {
			change(rng.IntN(len(cols)))
			change(rng.IntN(len(cols)))
			row = compactRow(values...)
		}
		stream = append(stream, row...)
	}
	return Done{Status: DoneMore}.Append(stream, V74), rows
}

// walkOutcome is everything that a Walker reports about the bytes fed so far.
func walkOutcome(w *Walker) string {
	return fmt.Sprintf("%d rows, at a token: %t, error: %v", w.Rows(), w.AtToken(), w.Err())
}

// checkAgainstBytes feeds stream to two Walkers, and checks that they agree after every piece. The
// first Walker gets pieces of next() bytes, and is returned. The second gets one byte at a time, so
// it never sees a whole row and takes none of the fast paths.
func checkAgainstBytes(t *testing.T, stream []byte, next func() int) *Walker {
	t.Helper()
	var got, want recorder
	fast, plain := &Walker{Handler: &got}, &Walker{Handler: &want}
	fast.Reset(V74)
	plain.Reset(V74)
	for at := 0; at < len(stream) && plain.Err() == nil; {
		end := min(at+next(), len(stream))
		got.payload = stream[at:end:end]
		_ = fast.Walk(got.payload) // walkOutcome includes any error
		for ; at < end; at++ {
			want.payload = stream[at : at+1 : at+1]
			_ = plain.Walk(want.payload)
		}
		if g, w := walkOutcome(fast), walkOutcome(plain); g != w {
			t.Fatalf("after %d bytes: %s; want %s", end, g, w)
		}
	}
	if g, w := fmt.Sprint(fast.EndOfMessage()), fmt.Sprint(plain.EndOfMessage()); g != w {
		t.Fatalf("at the end: %s; want %s", g, w)
	}
	if got.outside != nil || !slices.Equal(got.events, want.events) {
		t.Fatalf("%d tokens (%v) differ from the expected %d", len(got.events), got.outside, len(want.events))
	}
	return fast
}

// The fast paths accept, reject and count as the plain path does, wherever packets end.
func TestWalkerFastPathsAgreeWithPlainPath(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			first, n := randomResult(rng)
			second, m := randomResult(rng)
			stream := cat(first, second)
			next := func() int { return 1 + rng.IntN(8<<rng.IntN(11)) }
			if w := checkAgainstBytes(t, stream, next); w.Err() != nil || w.Rows() != uint64(n+m) {
				t.Fatalf("%s; want %d rows", walkOutcome(w), n+m)
			}
			for range 3 {
				damaged := slices.Clone(stream)
				damaged[rng.IntN(len(damaged))] ^= byte(1 + rng.IntN(1<<rng.IntN(8)))
				checkAgainstBytes(t, damaged[:len(damaged)-rng.IntN(20)], next)
			}
		})
	}
}

// A change to any byte of a row that follows many equal rows is noticed.
func TestWalkerChangeAmongRepeatedRows(t *testing.T) {
	cols := slices.Concat(intColumns(1, TypeInt4), intColumns(8, TypeIntN), varcharColumns(1))
	for _, null := range []string{"\x00", ""} {
		row := compactRow("1234", null, "\x01a", null, null, null, null, null, null, "\x02\x00ab")
		head := cat(AppendColMetadata(nil, cols, V74), bytes.Repeat(row, 2*minStreak))
		for at := range len(row) * 2 {
			for _, flip := range []byte{1, 2, 3, 0x80} {
				stream := cat(head, bytes.Repeat(row, 20))
				stream[len(head)+at] ^= flip
				checkAgainstBytes(t, stream, func() int { return len(stream) })
			}
		}
	}
}

func FuzzWalkerRows(f *testing.F) {
	for seed := range uint64(8) {
		stream, _ := randomResult(rand.New(rand.NewPCG(seed, 0)))
		f.Add(stream, uint16(500*seed))
	}
	f.Fuzz(func(t *testing.T, stream []byte, size uint16) {
		if len(stream) <= 4*maxFuzzInput {
			checkAgainstBytes(t, stream, func() int { return 1 + int(size) })
		}
	})
}
