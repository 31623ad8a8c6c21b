package txpool

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/tds"
)

// The payload stays intact wherever the packet boundaries lie relative to the end of the small buffer.
func TestPayloadOutgrowsSmallBuffer(t *testing.T) {
	want := make([]byte, maxBuffered)
	for i := range want {
		want[i] = byte(i % 251)
	}
	for _, first := range []int{0, 1, smallPayload - 1, smallPayload, smallPayload + 1} {
		for _, total := range []int{first, first + 1, 3 * smallPayload, maxBuffered} {
			r := newRequest(nil, time.Time{})
			r.msg.setPayload(0, want[:first])
			r.msg.setPayload(first, want[first:total])
			if !bytes.Equal(r.msg.payload(), want[:total]) || len(r.msg.packet()) != tds.HeaderSize+total {
				t.Errorf("%d bytes, then up to %d: got a different payload of %d bytes", first, total, len(r.msg.payload()))
			}
			if large := r.msg.large != nil; large != (total > smallPayload) {
				t.Errorf("%d bytes: uses a large buffer: %v", total, large)
			}
			r.free()
		}
	}
}

// A queued request must not take much more memory than its payload.
func TestBufferFitsThePayload(t *testing.T) {
	const size = tds.DefaultPacketSize - tds.HeaderSize
	want := bytes.Repeat([]byte("0123456789a"), maxBuffered/10)
	for _, total := range []int{smallPayload + 1, 3000, 4096, 4097, 9000, 32 << 10, 32<<10 + 1, maxBuffered} {
		r := newRequest(nil, time.Time{})
		for part := range slices.Chunk(want[:total], size) {
			r.msg.add(tds.Header{Length: tds.HeaderSize + len(part)}, append(make([]byte, tds.HeaderSize), part...))
		}
		if room := len(r.msg.buffer()) - tds.HeaderSize; room >= 2*total || !bytes.Equal(r.msg.payload(), want[:total]) {
			t.Errorf("%d bytes: a buffer of %d bytes, with a payload of %d", total, room, len(r.msg.payload()))
		}
		r.free()
	}
}
