package admission

import "time"

// A pass that takes more than longPass shows that the node has admitted too much work. Work that was admitted
// once can lengthen many passes, as a transaction does with each of its statements. But if a long pass has
// used less than busyPass of CPU time, the process was only suspended, and admitting less would not help.
const longPass, busyPass = 50 * time.Millisecond, 2 * time.Millisecond

// rate is how much work of one kind a pass admits.
type rate struct {
	waiters  int // waiters that are admitted from the line, per core
	arrivals int // new arrivals that may skip the line, per core, if no waiters remain
	// share guarantees a minimum rate: one waiter is admitted each time the node has used this much CPU
	// time. That gives logins about a quarter of a saturated node. A request's share is many times its CPU
	// cost, because the request may begin a long transaction. requestPriority protects requests from logins.
	share time.Duration
}

// A request costs 0.05 to 0.3 ms of CPU time, and a TLS handshake 1 to 3 ms. So the waiters that one
// pass admits need a few milliseconds per core.
var rates = [kinds]rate{
	Request:    {waiters: 8, arrivals: 32, share: 20 * time.Millisecond},
	Login:      {waiters: 1, arrivals: 4, share: 8 * time.Millisecond},
	Connection: {waiters: 1, arrivals: 32, share: 10 * time.Millisecond},
}

// cost returns how much of a pass's allowance w uses, where an ordinary waiter uses 1. A login without
// TLS costs about 0.3 ms.
func (w *Waiter) cost() float64 {
	if w.Unencrypted {
		return 1.0 / 8
	}
	return 1
}

// maxSharedCPU is the CPU time per core after which waiting requests are admitted without any logins.
const maxSharedCPU = 150 * time.Millisecond

// requestPriority reserves a quarter of the CPU time for requests while any are waiting. No logins are admitted during
// that time. The rates only estimate what a login costs, and a large key or a slow processor must not starve requests.
type requestPriority struct {
	waiting          bool          // the previous pass left requests in their line
	sharedCPU        time.Duration // CPU time in which logins were admitted too
	exclusiveCPULeft time.Duration // CPU time that remains for requests only
}

// nextIsExclusive records a pass, and reports whether the next one is for requests only.
func (t *requestPriority) nextIsExclusive(cpu time.Duration, waiting bool, cores int) bool {
	switch {
	case !waiting || !t.waiting:
		*t = requestPriority{waiting: waiting}
	case t.exclusiveCPULeft > 0:
		t.exclusiveCPULeft -= cpu
	default:
		t.sharedCPU += cpu
		if t.sharedCPU >= maxSharedCPU*time.Duration(cores) {
			t.exclusiveCPULeft = t.sharedCPU / 3
			t.sharedCPU = 0
		}
	}
	return t.exclusiveCPULeft > 0
}

// quota decides how much work each pass admits.
type quota struct {
	cores int
	// lastPassWasLong describes the previous pass. A busy runtime also polls sockets on a timer, which can end
	// one pass early and leave its work to the next.
	lastPassWasLong bool
	cpuCredit       [kinds]time.Duration // CPU time used that has not yet added up to a rate.share
	pace            pace                 // of requests
	priority        requestPriority
}

// pass is what a pass has cost.
type pass struct{ took, cpu time.Duration }

// allowance is the work of one kind that a pass admits.
type allowance struct{ waiters, arrivals int }

// next returns the allowances after a pass, given the lengths of the lines. A line gets only its minimum rate
// (rate.share) if this pass or the previous one was long, or if a line of higher priority still has waiters.
func (q *quota) next(p pass, waiting [kinds]int) (a [kinds]allowance) {
	long := p.took > longPass && p.cpu >= busyPass
	behind := long || q.lastPassWasLong
	q.lastPassWasLong = long
	q.pace.observe(p.took, p.cpu >= busyPass)
	if waiting[Request] == 0 {
		q.pace = pace{}
	}
	for k, r := range rates {
		q.cpuCredit[k] += p.cpu
		n := min(int(q.cpuCredit[k]/r.share), r.arrivals*q.cores)
		q.cpuCredit[k] %= r.share
		switch {
		case behind:
		case Kind(k) == Request:
			n += q.pace.take(r.waiters * q.cores)
		default:
			n = max(n, r.waiters*q.cores)
		}
		a[k].waiters = min(n, waiting[k])
		if behind = behind || n < waiting[k]; !behind {
			a[k].arrivals = r.arrivals * q.cores
		}
	}
	if q.priority.nextIsExclusive(p.cpu, a[Request].waiters < waiting[Request], q.cores) {
		return [kinds]allowance{Request: a[Request]}
	}
	// A login leads to a request, so logins must not be admitted faster than requests.
	a[Request].waiters = min(a[Request].waiters+a[Login].waiters, waiting[Request])
	return a
}

// rested records a sleep between two passes. The CPU time used meanwhile counts toward each rate.share.
func (q *quota) rested(p pass) {
	q.pace.observe(p.took, false)
	for k := range q.cpuCredit {
		q.cpuCredit[k] += p.cpu
	}
}
