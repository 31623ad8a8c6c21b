package fleet

import (
	"testing"
	"time"
)

func TestOrphansKeepTheirSlots(t *testing.T) {
	t.Parallel()
	const s = time.Second
	for name, tc := range map[string]struct {
		unheard    int
		seen, want time.Duration // how long the kernel lists the closing socket, and how long the slots must be kept
	}{
		"answered":                 {0, 2 * s, 2 * s},
		"packets vanish":           {1, 2 * s, 40 * s},
		"packets vanish for good":  {1, time.Hour, 40 * s},
		"a hung server wakes":      {0, 50 * s, 50 * s},
		"the system forgets first": {0, 60 * s, 300 * s},
	} {
		o, now := orphans{keepAlive: 40 * s, dropAfter: 60 * s}, s
		for now < tc.seen && o.pending(1, tc.unheard, now) || now >= tc.seen && o.pending(0, 0, now) {
			now += s
		}
		if now != tc.want {
			t.Errorf("%s: free after %v, want %v", name, now, tc.want)
		}
	}
}
