package txpool

import (
	"bytes"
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
