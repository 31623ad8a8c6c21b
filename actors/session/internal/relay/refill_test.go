package relay

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// The client gets the remaining bytes in order. A packet is short only where the server's was, and then nothing
// is withheld.
func TestRefilledPacketsAreFull(t *testing.T) {
	const size = 32
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := NewRefill(size, size)
		var want, got, chunk []byte
		flushes := map[int]bool{} // offsets in want at which the server's short packets end
		ended := false
		receive := func(packets []byte, _ bool) error {
			for len(packets) > 0 {
				h, err := tds.ParseHeader(packets)
				if err != nil || ended || h.Length > size || h.SPID != 51 {
					t.Fatalf("seed %d: %+v, %v", seed, h, err)
				}
				got = append(got, packets[tds.HeaderSize:h.Length]...)
				if h.Length < size && !flushes[len(got)] {
					t.Fatalf("seed %d: a short packet ends at byte %d", seed, len(got))
				}
				ended = h.EOM()
				packets = packets[h.Length:]
			}
			return nil
		}
		for left := random.IntN(8); left >= 0; left-- {
			h := tds.Header{Type: tds.PacketReply, Length: size, SPID: 51}
			if left == 0 || random.IntN(5) == 0 {
				h.Length = tds.HeaderSize + 1 + random.IntN(size-tds.HeaderSize)
			}
			if left == 0 {
				h.Status = tds.StatusEOM
			}
			flush := left == 0 || h.Length < size
			deleted := random.IntN(h.Length-tds.HeaderSize) * random.IntN(2)
			r.Note(h, deleted)
			h.Length -= deleted
			chunk = h.Append(chunk)
			for range h.Length - tds.HeaderSize {
				want = append(want, byte(len(want)))
				chunk = append(chunk, want[len(want)-1])
			}
			flushes[len(want)] = flush
			if left > 0 && random.IntN(2) == 0 {
				continue
			}
			if err := r.Send(chunk, left == 0, receive); err != nil {
				t.Fatal(err)
			}
			chunk = nil
			if withheld := len(want) - len(got); withheld >= size-tds.HeaderSize || flush && withheld > 0 {
				t.Fatalf("seed %d: %d bytes are withheld", seed, withheld)
			}
		}
		if !ended || !bytes.Equal(got, want) {
			t.Fatalf("seed %d: ended: %v\ngot  %x\nwant %x", seed, ended, got, want)
		}
	}
}
