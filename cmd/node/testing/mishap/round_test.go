package mishap

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// maxKeepers is the number of waiters that may keep their connections.
	maxKeepers = 3
	// lockPoolSize has room for those, for inspection, the blocker, a schema change, and the oldest waiter of these two
	// and of the writer. One more is free, so that no request times out before it has reached the server.
	lockPoolSize = maxKeepers + 7
	maxRoles     = 2 * lockPoolSize

	// The times of a round count from the blocker's locks.
	firstArrival = 600 * time.Millisecond
	lastArrival  = 1500 * time.Millisecond
	rushBegins   = 3 * time.Second // neighbors then ask for every connection
	rushEnds     = rushBegins + 1500*time.Millisecond
	shortestLock = 9 * time.Second // it outlasts every timeout
)

// A priceChange is when a blocker changes the row that it has locked.
type priceChange string

const (
	noChange    priceChange = "changes nothing"
	changeFirst priceChange = "writes first"
	changeLast  priceChange = "writes last"
)

// A round is one lock with its waiters.
type round struct {
	number  int
	blocker role
	change  priceChange
	outside bool          // the blocker connects directly
	length  time.Duration // of the lock
	again   bool          // the blocker then takes the lock again at once

	alters, abandons bool          // an ALTER TABLE waits, and its user cancels it
	cancelDelay      time.Duration // the server notices each cancel this late
	race             int           // the lock ends when this cancel arrives, counted from 1; 0: none

	roles []role // the first is the oldest waiter, and the second has the featured errand
}

func (r *round) String() string {
	return fmt.Sprintf("round %d, whose blocker %s for %v (rollback %t, outside %t, again %t, ALTER %t, abandoned %t, cancel delay %v, race %d)",
		r.number, r.change, r.length, r.blocker.aborts, r.outside, r.again, r.alters, r.abandons, r.cancelDelay, r.race)
}

// newRound plans a round in which a program runs the featured errand.
func newRound(random *rand.Rand, number int, featured errand, races bool) *round {
	chance := func(n int) bool { return random.IntN(n) == 0 }
	r := &round{
		number: number, outside: chance(3), again: chance(3), alters: chance(3), abandons: chance(2),
		length: between(random, shortestLock, shortestLock+2*time.Second), cancelDelay: pick(random, 0, 0, 200*time.Millisecond),
	}
	r.blocker = role{errand: errand{name: "blocks"}, job: number * 100, driver: pick(random, drivers...), mode: manual}
	switch {
	case featured.is(holdsWriter):
		r.change = noChange
	case featured.is(needsChange):
		r.change = pick(random, changeFirst, changeLast)
	default:
		r.change, r.blocker.aborts = pick(random, noChange, changeFirst, changeLast, changeLast), chance(4)
	}
	if races {
		r.race, r.alters = 1+random.IntN(3), false
	}
	r.add(random, readsHotRow).start = firstArrival / 4
	r.add(random, featured)
	if r.alters { // the schema change has its own oldest waiter
		r.add(random, readsHotRow).start = firstArrival * 3 / 4
	}
	for size := pick(random, lockPoolSize/2+2, maxRoles-2); len(r.roles) < size; {
		if e := pick(random, errands...); r.admits(e) {
			r.add(random, e)
		}
	}
	r.addBystanders(random)
	return r
}

func (r *round) count(matches func(role) bool) (n int) {
	for _, role := range r.roles {
		if matches(role) {
			n++
		}
	}
	return n
}

func (r *round) writerIsFree() bool {
	return r.change != changeFirst && !slices.ContainsFunc(r.roles, func(o role) bool { return o.is(holdsWriter) })
}

// admits reports whether a further errand would have only one correct result.
func (r *round) admits(e errand) bool {
	switch {
	case e.keepsConnection() && r.count(role.keepsConnection) == maxKeepers,
		e.is(timed) && r.race > 0,
		e.is(holdsWriter) && (r.change != noChange || !r.writerIsFree()),
		e.is(needsChange) && (r.change == noChange || r.blocker.aborts):
		return false
	}
	return true
}

func (r *round) add(random *rand.Rand, e errand) *role {
	me := len(r.roles) + 1
	p := role{
		errand: e, me: me, job: r.blocker.job + me, driver: pick(random, drivers...), mode: e.only,
		start: between(random, firstArrival, lastArrival), aborts: random.IntN(8) == 0,
	}
	if p.mode == 0 {
		p.mode = pick(random, automatic, manual)
	}
	// Some timeouts meet the node's own cancels. The featured errand lasts until the rush is over.
	p.timeout = pick(random, rushBegins, rushEnds) + between(random, 100*time.Millisecond, 500*time.Millisecond) - p.start
	if me == 2 {
		p.timeout, p.aborts = rushEnds+time.Second-p.start, false
	}
	r.roles = append(r.roles, p)
	return &r.roles[me-1]
}

// addBystanders adds programs that need no locked row, and have the command timeout of SQLRDD.
func (r *round) addBystanders(random *rand.Rand) {
	saves := action{text: note, cancels: r.writerIsFree() && r.race == 0}
	for _, e := range []errand{
		{name: "reads another table", actions: canceled(threeRows)},
		{name: "writes another table", only: manual, actions: []action{saves}},
	} {
		p := r.add(random, e)
		p.start, p.timeout = between(random, lastArrival, rushEnds), 3*time.Second
	}
}
