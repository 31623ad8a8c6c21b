package outcomes

import (
	"testing"
	"time"
)

// script feeds a window in virtual time.
type script struct {
	Window
	now    time.Time
	lastID uint64
}

// serve completes requests at a rate per second.
func (s *script) serve(seconds, rate int) {
	for range seconds {
		s.now = s.now.Add(time.Second)
		for range rate {
			s.Completed(s.now)
		}
	}
}

// stall lets clients time out together, every few seconds. Each has a new connection for every request.
func (s *script) stall(clients, rounds, seconds, rate int) {
	for range rounds {
		connected := s.now
		s.serve(seconds, rate)
		for range clients {
			s.lastID++
			s.TimedOut(s.now, Client{ID: s.lastID, Origin: Origin{App: "shop"}, Connected: connected}, false)
		}
	}
}

func TestVerdict(t *testing.T) {
	trickle := func(s *script) { s.serve(60, 0); s.serve(1, 1); s.serve(20, 0) }
	for name, tc := range map[string]struct {
		run     func(*script)
		live    Live
		failing bool
	}{
		"a sudden outage":            {run: func(s *script) { s.stall(10, 4, 3, 0) }, failing: true},
		"ten a minute":               {run: func(s *script) { s.stall(5, 2, 30, 0); s.serve(29, 0) }, failing: true},
		"nine a minute":              {run: func(s *script) { s.stall(3, 9, 20, 0) }},
		"most requests":              {run: func(s *script) { s.stall(11, 60, 1, 10) }, failing: true},
		"half of the requests":       {run: func(s *script) { s.stall(10, 60, 1, 10) }},
		"a brief stall":              {run: func(s *script) { s.stall(50, 1, 3, 0) }},
		"a recovery":                 {run: func(s *script) { s.stall(10, 40, 3, 0); s.serve(2, 100) }},
		"an outage a minute ago":     {run: func(s *script) { s.stall(10, 40, 3, 0); s.serve(60, 0) }},
		"two jobs that reconnect":    {run: func(s *script) { s.stall(2, 60, 1, 0) }},
		"three jobs that reconnect":  {run: func(s *script) { s.stall(3, 60, 1, 0) }, failing: true},
		"a silent server":            {run: func(s *script) { s.serve(30, 0) }, live: Live{Overdue: 10}, failing: true},
		"nine jobs alone":            {run: func(s *script) { s.serve(90, 0) }, live: Live{Overdue: 9}},
		"many jobs and a trickle":    {run: trickle, live: Live{Overdue: 50}},
		"the same with a cancel":     {run: func(s *script) { trickle(s); s.stall(1, 1, 1, 0) }, live: Live{Overdue: 50}},
		"the same while others fail": {run: func(s *script) { trickle(s); s.stall(3, 1, 1, 0) }, live: Live{Overdue: 50}, failing: true},
		"the same while others wait": {run: trickle, live: Live{Overdue: 50, OthersWait: true}, failing: true},
		"jobs in a busy bucket":      {run: func(*script) {}, live: Live{Overdue: 50, OthersWait: true}},
	} {
		s := script{now: time.Unix(1e9, 0)}
		s.serve(70, 100)
		tc.run(&s)
		if c, period := s.Worst(s.now, tc.live); c.Failing() != tc.failing {
			t.Errorf("%s: %+v in %v", name, c, period)
		}
	}
}
