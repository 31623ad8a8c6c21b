package storedcode

import (
	"context"
	"errors"
	"time"
)

// slowCheckThreshold is the duration of a check from which the next routine check runs as a sideCheck.
const slowCheckThreshold = 50 * time.Millisecond

// sideCheck runs the queries of a routine check concurrently with the catalog's read task, so that lookups do not
// wait for the scan of a large database. Only the read task applies the result. The library's lock
// guards it.
type sideCheck struct {
	catalog *catalog
	task    task
	result  *checkResult // the outcome of the last check for code changes, until source.refresh takes it; otherwise nil
}

// checkStart holds the inputs of a check of a catalog's own database.
type checkStart struct {
	begun   time.Time
	event   uint64    // the last change event that the check covers
	before  *database // nil for the first check
	options checkOptions
}

// checkResult is the outcome of source.check, and its cost.
type checkResult struct {
	checkStart
	reader    reader
	own       *database
	err       error
	queries   int
	queryTime time.Duration
}

// newCheckStart describes a check that begins now. The caller holds the library's lock.
func (c *catalog) newCheckStart() checkStart {
	s := checkStart{begun: time.Now(), event: c.lib.events.Load(), before: c.databases[""]}
	if c.expectsDatabase.Load() {
		s.event = c.lib.events.Add(1) // a new event number, so that this check covers all waiting requests
	}
	s.options.likelyChanged = c.checkedEvent.Load() < c.changedAt.Load() || c.objectCheckDue()
	s.options.indexed = c.wantsIndex()
	s.options.routine = !s.options.likelyChanged && !c.expectsDatabase.Load() && s.begun.Sub(clockStart)-c.objects.checkedAt < lockedDefaultsGrace
	return s
}

func (s source) checkOwnDatabase(start checkStart) *checkResult {
	w := s.worker
	count, spent := w.queryCount, w.queryTime
	own, err := s.check("", start.before, start.options)
	return &checkResult{checkStart: start, reader: s.reader, own: own, err: err, queries: w.queryCount - count, queryTime: w.queryTime - spent}
}

// submitRoutineCheck starts a check that no request needs. The caller holds the library's lock.
func (c *catalog) submitRoutineCheck() progress {
	if c.turn.took < slowCheckThreshold || c.read.failures > 0 {
		return c.submitCheck(routine)
	}
	if c.side == nil {
		c.side = &sideCheck{catalog: c}
		c.side.task.job = c.side.run
	}
	return c.lib.submit(&c.side.task, routine)
}

// needsCheckAfter reports whether no successful check has begun since the given time. If so, the next read includes one,
// which all such callers share. The caller holds the library's lock.
func (c *catalog) needsCheckAfter(t time.Time) bool {
	if c.turn.confirmed.After(t) {
		return false
	}
	if !c.read.running() || !clockStart.Add(c.checkAskedAt).After(t) {
		c.checkDue, c.checkAskedAt = true, time.Since(clockStart)
	}
	return true
}

func (c *catalog) submitCheck(p priority) progress {
	c.checkDue = true
	return c.lib.submit(&c.read, p)
}

// pending reports whether the check is queued or running. k may be nil.
func (k *sideCheck) pending() bool { return k != nil && k.task.done != nil }

// run never fails: without a result, the read task repeats the queries, reports their failure and backs off.
func (k *sideCheck) run(ctx context.Context, w *worker) error {
	c := k.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	start := c.newCheckStart()
	unlock()
	var result *checkResult
	if start.before != nil && start.options.routine {
		_ = c.withReader(ctx, w, func(r reader, ask queryFunc) error {
			attempt := source{c, r, ask, w}.checkOwnDatabase(start)
			if attempt.err != nil && !errors.Is(attempt.err, errDefaultsLocked) {
				return attempt.err
			}
			if w.problem == nil { // only the read task records problems
				result = attempt
			}
			return nil
		})
	}
	w.followUp = func() {
		switch {
		case !c.turn.inRotation(): // it was evicted, or Vacate has stopped its checks
		case result == nil:
			c.submitCheck(routine)
		default:
			k.result = result
			c.lib.submit(&c.read, routine)
		}
	}
	return nil
}

// takeCheckDue reports whether the read task must now check the catalog. If a check was requested, it
// drops the result of a sideCheck, whose queries may have begun before that request.
func (c *catalog) takeCheckDue() bool {
	due := c.checkDue || c.objectCheckDue()
	c.checkDue = false
	if due && c.side != nil {
		c.side.result = nil
	}
	return due || c.side != nil && c.side.result != nil
}

// takeResult returns the sideCheck's result if that can replace the check that r is about to make, and otherwise
// nil. It cannot if a request needs a newer check, or if a later check has already ended. k may be nil.
func (k *sideCheck) takeResult(start checkStart, r reader) *checkResult {
	if k == nil || k.result == nil {
		return nil
	}
	result := k.result
	k.result = nil
	sameReader := result.reader.bucket == r.bucket && result.reader.view == r.view && result.reader.partial == r.partial
	newest := result.before == start.before && result.begun.After(k.catalog.turn.confirmed)
	if !sameReader || !newest || result.options != start.options || k.catalog.overdue.Load() {
		return nil
	}
	return result
}
