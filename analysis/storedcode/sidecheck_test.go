package storedcode

import (
	"fmt"
	"testing"
	"time"
)

const scanTime = 400 * ms

func slowScans(q query) time.Duration { return map[string]time.Duration{"stamp": scanTime}[q.kind] }

// clientOfALargeDatabase returns a client that has called p, once the first check and the search are over.
func (r *rig) clientOfALargeDatabase() *client {
	r.set(faults{queryDuration: slowScans})
	k := r.app("db")
	k.expect("EXEC p", "")
	work(5*time.Second, k)
	return k
}

func TestLookupsDoNotWaitForRoutineChecks(t *testing.T) {
	objects := []object{proc("p", "RETURN")}
	for i := range 600 {
		objects = append(objects, proc(fmt.Sprint("p", i), opensKey))
	}
	simulate(t, func(r *rig) {
		k := r.clientOfALargeDatabase()
		before := r.count("stamp")
		for i := range 600 {
			r.equal("wait in ms", k.expect(fmt.Sprint("EXEC p", i), "open_key").Milliseconds(), 0)
			advanceTime(101 * ms)
		}
		r.between("checks in a minute", r.count("stamp")-before, 6, 8)
	}, objects...)
}

// The change falls before, into and after the scan of a routine check.
func TestSlowChecksMissNoChange(t *testing.T) {
	for _, announced := range []bool{true, false} {
		for delay := time.Duration(0); delay < checkPauseFactor*scanTime; delay += scanTime / 3 {
			simulate(t, func(r *rig) {
				k := r.clientOfALargeDatabase()
				work(delay, k)
				r.create("db", proc("p", opensKey))
				if announced {
					r.lib.Changed("db")
				} else {
					work(checkPauseFactor*scanTime+3*minInterval, k)
				}
				for range 5 {
					k.expect("EXEC p", "open_key")
					advanceTime(scanTime / 2)
				}
			}, proc("p", "RETURN"))
		}
	}
}

func TestFailureOfASlowCheckIsReportedUntilItEnds(t *testing.T) {
	simulate(t, func(r *rig) {
		k := r.clientOfALargeDatabase()
		r.set(faults{queryDuration: slowScans, fails: func(query) error { return serverError(errorLockTimeout) }})
		work(targetDelay, k)
		r.equal("has problems", r.causes() != "", true)
		r.equal("wait", k.expect("EXEC p", ""), "0s")
		r.set(faults{queryDuration: slowScans})
		work(targetDelay, k)
		r.equal("problems", r.causes(), "")
	}, proc("p", "RETURN"))
}
