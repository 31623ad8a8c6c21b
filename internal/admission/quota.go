package admission

import "time"

// A pass that takes more than longPass shows that the node has begun too much. Admitted work can add to
// many passes, as a transaction does with each of its statements. But if the pass has used less than
// busyPass of CPU time, the process was only suspended, and admitting less would not help.
const longPass, busyPass = 50 * time.Millisecond, 2 * time.Millisecond

// rate is how much work of one kind a pass admits.
type rate struct {
	waiters  int // from the line, per core
	arrivals int // without waiting, per core, if the line is then empty
	// Whatever else the node has to do, one waiter is admitted for each share of CPU time that it
	// uses. A share is many times the cost of the work, so those waiters cannot saturate the node.
	share time.Duration
}

// A request costs 0.05 to 0.3 ms of CPU time, and a TLS handshake 1 to 3 ms. So the waiters of a pass
// take a few milliseconds.
var rates = [kinds]rate{
	Request:    {waiters: 8, arrivals: 32, share: 20 * time.Millisecond},
	Login:      {waiters: 1, arrivals: 4, share: 20 * time.Millisecond},
	Connection: {waiters: 1, arrivals: 32, share: 25 * time.Millisecond},
}

// quota decides how much work each pass admits.
type quota struct {
	cores int
	// wasLong describes the previous pass. A busy runtime also polls sockets on a timer, which can end
	// one pass early and leave its work to the next.
	wasLong bool
	unused  [kinds]time.Duration // CPU time that has not yet added up to a share
	pace    pace                 // of requests
}

// pass is what a pass has cost.
type pass struct{ took, cpu time.Duration }

// allowance is the work of one kind that a pass admits.
type allowance struct{ waiters, arrivals int }

// next returns the allowances after a pass, given the lengths of the lines. A line gets only its
// shares if this pass or the previous one was long, or if an earlier line has waiters left.
func (q *quota) next(p pass, waiting [kinds]int) (a [kinds]allowance) {
	long := p.took > longPass && p.cpu >= busyPass
	behind := long || q.wasLong
	q.wasLong = long
	q.pace.observe(p.took, p.cpu >= busyPass)
	if waiting[Request] == 0 {
		q.pace = pace{}
	}
	for k, r := range rates {
		q.unused[k] += p.cpu
		n := min(int(q.unused[k]/r.share), r.arrivals*q.cores)
		q.unused[k] %= r.share
		switch {
		case behind:
		case Kind(k) == Request:
			n += q.pace.take(r.waiters * q.cores)
		default:
			n += r.waiters * q.cores
		}
		a[k].waiters = min(n, waiting[k])
		if behind = behind || n < waiting[k]; !behind {
			a[k].arrivals = r.arrivals * q.cores
		}
	}
	return a
}

// rested records a rest between two passes. The CPU time used meanwhile counts for the shares.
func (q *quota) rested(p pass) {
	q.pace.observe(p.took, false)
	for k := range q.unused {
		q.unused[k] += p.cpu
	}
}
