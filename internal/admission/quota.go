package admission

import "time"

// rate is how much work of one kind a pass admits. The counts are per core.
type rate struct {
	waiters  int // from the line
	arrivals int // without waiting, if the line is then empty
	// One more waiter is admitted for each share of CPU time that the node uses. That keeps the line
	// moving when other work makes passes long, or has priority. A share is several times the cost of
	// the work, so the extra waiters cannot make passes longer and longer.
	share time.Duration
}

// A request costs 0.05 to 0.3 ms of CPU time, and a TLS handshake 1 to 3 ms. So the waiters of a pass
// take a few milliseconds.
var rates = [kinds]rate{
	Request: {waiters: 8, arrivals: 32, share: time.Millisecond},
	Login:   {waiters: 1, arrivals: 4, share: 10 * time.Millisecond},
}

// quota decides how much work each pass admits.
type quota struct {
	cores  int
	unused [kinds]time.Duration // CPU time that has not yet added up to a share
}

// allowance is the work of one kind that a pass admits.
type allowance struct{ waiters, arrivals int }

// next returns the allowances after a pass that has used the given CPU time. The other arguments are
// the lengths of the lines. While requests are left waiting, logins get only their shares.
func (q *quota) next(used time.Duration, requests, logins int) (a [kinds]allowance) {
	behind := false // an earlier line has waiters left
	for k, waiting := range [kinds]int{requests, logins} {
		r := rates[k]
		q.unused[k] += used
		n := min(int(q.unused[k]/r.share), 4*r.arrivals*q.cores)
		q.unused[k] %= r.share
		if !behind {
			n += r.waiters * q.cores
		}
		a[k].waiters = min(n, waiting)
		if behind = behind || n < waiting; !behind {
			a[k].arrivals = r.arrivals * q.cores
		}
	}
	return a
}
