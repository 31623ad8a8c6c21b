package patience

import (
	"slices"
	"time"
)

// samples is a ring of the latest durations.
type samples struct {
	latest [15]time.Duration
	count  int
}

func (s *samples) add(d time.Duration) {
	s.latest[s.count%len(s.latest)] = d
	s.count++
}

// median returns the median, or 0 without samples. Unlike a mean, it is not raised by a stall or a few slow statements.
func (s *samples) median() time.Duration {
	n := min(s.count, len(s.latest))
	if n == 0 {
		return 0
	}
	sorted := s.latest
	slices.Sort(sorted[:n])
	return sorted[(n-1)/2]
}
