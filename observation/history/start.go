package history

import (
	"slices"
	"time"
)

// Start describes the first sample of a node's history, which follows a restart or a reset. An upgrade keeps it.
type Start struct {
	At      time.Time `json:"at"`
	Members int       `json:"members"`
	IsReset bool      `json:"reset,omitempty"`
}

// startSpread is how far apart the nodes may begin one measurement. A reset or a reload reaches them at different times.
const startSpread = 5 * time.Second

// judgeStart decides whether the first interval is complete. Its cells cannot show that: a node may lack a cell only
// because it began a moment later, and may have one although it has restarted within the interval.
func (t *Timeline) judgeStart(all []Series, now time.Time) {
	var earliest Start
	for _, s := range all {
		if at := s.Start.At; !at.IsZero() && (earliest.At.IsZero() || at.Before(earliest.At)) {
			earliest = s.Start
		}
	}
	first := slices.IndexFunc(t.intervals, func(v interval) bool { return v.mode != none })
	if first < 0 || now.Sub(earliest.At) >= Length {
		return
	}
	present := 0
	for _, s := range all {
		hasRestarted := earliest.IsReset && !s.Start.IsReset
		if !s.Start.At.IsZero() && s.Start.At.Sub(earliest.At) <= startSpread && !hasRestarted {
			present++
		}
	}
	v := &t.intervals[first]
	if present < earliest.Members {
		v.members = max(v.members, v.answers+1)
	} else if int(v.members) <= present {
		v.members = min(v.members, v.answers)
	}
}
