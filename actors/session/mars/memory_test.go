package mars

import "testing"

func TestLargeResultsLeaveRoomForSmallOnes(t *testing.T) {
	const packet = 4096
	const limit = 256 << 20
	m := newMemory(limit)
	fill := func() (held int) {
		for ; m.allows(held, packet); held += packet {
			m.usedBytes.Add(packet)
		}
		return held
	}
	if got := fill(); got != limit/4 {
		t.Errorf("the first client buffers %d bytes, want a quarter of %d", got, limit)
	}
	for range 7 {
		fill()
	}
	if got := fill(); got < 1<<20 || m.usedBytes.Load() > limit {
		t.Errorf("after eight large results a client buffers %d bytes, and all hold %d", got, m.usedBytes.Load())
	}
}

func TestSetLimit(t *testing.T) {
	m := newMemory(400)
	for limit, fits := range map[int]bool{800: true, 799: false} {
		m.SetLimit(limit)
		if m.allows(0, 200) != fits {
			t.Errorf("with a limit of %d, 200 bytes fit: %v", limit, !fits)
		}
	}
}

func TestSpareMemoryLeavesAFullShare(t *testing.T) {
	const part = 4096
	const limit = 256 << 20
	m := newMemory(limit)
	for client := range 100 {
		held := 0
		for m.ReserveSpare(held, part) {
			held += part
		}
		if client == 0 && held != limit/4 {
			t.Errorf("the first client buffers %d bytes, want a quarter of %d", held, limit)
		}
	}
	if !m.allows(0, limit/4) {
		t.Errorf("with %d bytes in use, a MARS client does not get its share", m.Used())
	}
}

func newMemory(limit int) *Memory {
	m := new(Memory)
	m.SetLimit(limit)
	return m
}
