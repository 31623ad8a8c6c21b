package holding

import "testing"

func TestOnlyAPinOutlastsARequest(t *testing.T) {
	for idle, busy := range map[Purpose]Purpose{ForPin: ForPin, ForTransaction: ForRequest, ForNextRequest: ForRequest} {
		var counts Counts
		var m Entry
		m.Begin(&counts)
		m.List(1)
		expect := func(p Purpose, n int) {
			t.Helper()
			var want Purposes
			want[p] = n
			if got := counts.Purposes(); got != want {
				t.Errorf("purpose %d: %v, want %v", idle, got, want)
			}
		}
		m.Set(Available)
		m.SetPurpose(idle)
		expect(idle, 1)
		m.Set(Running)
		expect(busy, 1)
		m.Set(Resting)
		expect(ForRequest, 0)
		m.Set(Running)
		expect(ForRequest, 1)
		m.End()
		expect(ForRequest, 0)
	}
}
