package admission

import "time"

const (
	// paceWindow is the usual period of a CPU quota.
	paceWindow = 100 * time.Millisecond
	// paceOnset is how long requests must have waited without a break before they are paced.
	paceOnset = 500 * time.Millisecond
	// paceRest is the sleep between two passes (a rest) once the current window's limit is used up.
	paceRest = 2 * time.Millisecond
)

// pace limits the requests that are admitted per window. It applies while requests wait continuously
// and the operating system keeps suspending the process, as under a CPU quota.
//
// A node with a CPU quota has short passes whenever it waits for a socket, although it has no CPU time to
// spare. Those passes would start more transactions than it can finish in time, and fill the pools.
type pace struct {
	limit  float64 // per window; 0 means none
	credit float64

	standing time.Duration // time since the line of requests was last empty
	window   window
}

// window is what has happened in the current window.
type window struct {
	elapsed   time.Duration
	admitted  int
	suspended bool // a pass or a rest took more than longPass
	busy      bool // a pass has used busyPass of CPU time
}

// observe records a pass or a rest, and adjusts the limit at the end of a window.
func (p *pace) observe(took time.Duration, busy bool) {
	w := &p.window
	p.standing += min(took, paceWindow) // capped, so that one long suspension cannot start pacing
	w.elapsed += took
	w.suspended = w.suspended || took > longPass
	w.busy = w.busy || busy
	if w.elapsed < paceWindow {
		return
	}
	switch crowded := w.suspended && w.busy; {
	case p.limit == 0 && crowded && p.standing >= paceOnset:
		p.limit = max(float64(w.admitted), 1)
	case crowded && p.limit > 0:
		p.limit = max(p.limit*0.9, 1)
	case p.credit >= 1: // the limit was not reached, so it need not rise
	case w.suspended:
		p.limit *= 1.1
	default:
		p.limit *= 1.5
	}
	p.credit, *w = min(p.credit, 1)+p.limit, window{}
}

// take returns how many of n waiters the pace admits.
func (p *pace) take(n int) int {
	if p.limit > 0 {
		n = min(n, int(p.credit))
		p.credit -= float64(n)
	}
	p.window.admitted += n
	return n
}

// spent reports whether the pace admits nothing until the next window.
func (p *pace) spent() bool { return p.limit > 0 && p.credit < 1 }
