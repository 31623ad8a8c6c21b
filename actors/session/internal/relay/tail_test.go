package relay

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// All bytes pass in order. The last call returns the whole final DONE, and no packet is withheld without need.
func TestTailKeepsTheFinalDone(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		var tail Tail
		var want, got []byte
		for left := random.IntN(6); left >= 0; left-- {
			var chunk []byte
			for range 1 + random.IntN(3) {
				size := random.IntN(2 * tds.MaxDone)
				chunk = tds.Header{Type: tds.PacketReply, Length: tds.HeaderSize + size}.Append(chunk)
				for range size {
					want = append(want, byte(len(want)))
				}
				chunk = append(chunk, want[len(want)-size:]...)
			}
			got = append(got, Payload(tail.Pass(chunk, left > 0))...)
			clear(chunk) // the caller reuses its buffer
			if kept := len(want) - len(got); left > 0 && (kept < min(tds.MaxDone, len(want)) || kept >= 3*tds.MaxDone) {
				t.Fatalf("seed %d: %d of %d bytes are withheld", seed, kept, len(want))
			}
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("seed %d: got % x, want % x", seed, got, want)
		}
	}
}
