package drain

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/driver"
)

func TestPostpone(t *testing.T) {
	const now, deadline = time.Minute, 2 * time.Minute
	for name, tt := range map[string]struct {
		client    Idle
		holdUntil time.Duration
		want      bool
	}{
		"idle for long":            {Idle{}, 0, false},
		"just answered":            {Idle{Driver: driver.DrainByReset, Since: now}, 0, true},
		"data in transit":          {Idle{InTransit: true}, 0, true},
		"pinned":                   {Idle{Session: Session{Pinned: true}}, 0, true},
		"its backend waits":        {Idle{HasBackend: true}, now + time.Second, true},
		"its backend has gone":     {Idle{}, now + time.Second, false},
		"autocommit is merely off": {Idle{Session: Session{EmptyTransaction: true}}, 0, false},
	} {
		var s State
		s.EndExchange(tt.holdUntil, false)
		s.Begin(0, deadline)
		if got, timer := s.Postpone(tt.client, now); got != tt.want || (timer > 0) != tt.want {
			t.Errorf("%s: postponed %v, timer %v", name, got, timer)
		}
		if _, timer := s.Postpone(tt.client, now); timer != 0 {
			t.Errorf("%s: a second timer is requested", name)
		}
		if got, _ := s.Postpone(tt.client, deadline); got || !s.Overdue(tt.client.Session, deadline) {
			t.Errorf("%s: the client stays until the deadline", name)
		}
	}
}

// An explicit BEGIN counts as session state. A driver's automatic BEGIN after a commit does not.
func TestBeginIsState(t *testing.T) {
	for beginsByText, want := range map[bool]bool{false: true, true: false} {
		var s State
		s.NoteRequest(stepEnd, beginsByText)
		s.NoteRequest(stepBegin, beginsByText)
		if got := s.Stateful(Session{EmptyTransaction: true}); got != want {
			t.Errorf("begins by text %v: stateful %v", beginsByText, got)
		}
	}
}
