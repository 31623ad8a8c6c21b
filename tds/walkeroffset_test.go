package tds

import "testing"

func TestOffsetOfAnUnknownToken(t *testing.T) {
	done := Done{}.Append(nil, V74)
	message := append(Done{}.Append(nil, V74), 0x01, 0, 0)
	var w Walker
	for split := range message {
		w.Reset(V74)
		_ = w.Walk(message[:split])
		if err := w.Walk(message[split:]); err == nil || w.Offset() != len(done) {
			t.Errorf("split at %d: offset %d, %v", split, w.Offset(), err)
		}
	}
}
