package readiness

import "sluice.internal/sluice.git/observation/history"

// updateTurn starts or ends the client's turn: the period in which it would need a connection even with inspection.
func (c *Client) updateTurn(was holding) {
	r := c.recorder
	switch {
	case c.holding.inspected == was.inspected:
	case c.holding.inspected == 0:
		delete(r.turns, c)
	default:
		if r.turns == nil {
			r.turns = map[*Client]uint32{}
		}
		r.lastTurn++
		r.turns[c] = r.lastTurn
	}
}

// Sample adds to s what the observed clients would use now in transaction pooling with inspection. It reports whether
// any such client is connected.
func (r *Recorder) Sample(s *history.Sample) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c, serial := range r.turns {
		s.Turns = append(s.Turns, history.Turn{Client: c.number, Serial: serial})
		switch {
		case c.holding.pins > 0:
			s.Pins++
		case c.holding.holders > 0:
			s.Edits++
		default:
			s.Running++
		}
	}
	return len(r.clients) > 0
}
