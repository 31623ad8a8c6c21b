package bucket

import "time"

const (
	// minLossGap is the least time between two losses that confirm each other. A client process that
	// crashes loses all its requests at once, which says nothing about the queue.
	minLossGap = 500 * time.Millisecond
	// patienceSlack covers the variation in the age at which clients with the same timeout give up.
	patienceSlack = 250 * time.Millisecond
	// minReviewInterval is the shortest time over which patience.review counts losses.
	minReviewInterval = 5 * time.Second
)

// loss is a queued request that expired, or whose client gave up before any response.
type loss struct {
	arrived, ended time.Time
	of             source
}

func (l loss) age() time.Duration { return l.ended.Sub(l.arrived) }

// nearly reports whether age is close enough to limit to result from the same timeout, or exceeds it.
func nearly(age, limit time.Duration) bool { return age >= limit*2/3 }

// patience learns from losses how long clients wait before they give up.
//
// A loss counts only if another confirms it: a request that was waiting at the same time, and
// ended at another. A client has one request at a time, so it cannot confirm its own losses.
type patience struct {
	limit   time.Duration // the greatest confirmed age; 0 while requests are not being lost
	witness loss          // the recent loss that can confirm the greatest age

	// These fields describe the time since the last review.
	since     time.Time
	confirmed bool // a loss near the limit was confirmed
	served    int  // yielding requests that got a connection
	lost      int
	lostLate  int // losses near the limit
}

// record notes a loss. If distinct is set, only a loss of another source confirms it.
func (p *patience) record(l loss, distinct bool) {
	w := p.witness
	overlaps := l.arrived.Before(w.ended) && w.arrived.Before(l.ended)
	confirms := overlaps && l.ended.Sub(w.ended) >= minLossGap && !(distinct && l.of == w.of)
	if confirms {
		age := min(l.age(), w.age())
		if !nearly(p.limit, age) {
			p.restart(l.ended)
		}
		p.limit = max(p.limit, age)
		p.confirmed = p.confirmed || nearly(age, p.limit)
	}
	if p.witnessExpired(l.ended) || !nearly(w.age(), l.age()) || (confirms || !overlaps) && nearly(l.age(), w.age()) {
		p.witness = l
	}
	if p.lost++; nearly(l.age(), p.limit) {
		p.lostLate++
	}
}

// witnessExpired reports whether the requests that waited with the witness have passed its age.
func (p *patience) witnessExpired(now time.Time) bool {
	return now.Sub(p.witness.ended) > p.witness.age()
}

func (p *patience) restart(now time.Time) {
	*p = patience{limit: p.limit, witness: p.witness, since: now}
}

// review forgets the limit if requests are no longer lost at that age, or if the order itself causes
// those losses. The latter is so if the pool could serve all clients that wait that long: their
// share of the losses is then less than the share of requests that are served.
func (p *patience) review(now time.Time) {
	if p.limit == 0 || now.Sub(p.since) < max(p.limit/2, minReviewInterval) {
		return
	}
	if !p.confirmed || p.lostLate*(p.served+p.lost) < p.served*p.lost {
		*p = patience{}
		return
	}
	p.restart(now)
}
