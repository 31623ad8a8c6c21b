package storedcode

import (
	"container/list"
	"context"
	"slices"
	"sync/atomic"
	"time"
)

// After a failure, a task or a lookup pauses for firstRetry, doubling up to maxRetryDelay.
const (
	firstRetry    = 100 * time.Millisecond
	maxRetryDelay = 4 * time.Second
	maxDoublings  = 16
)

func backoff(first time.Duration, failures int, most time.Duration) time.Duration {
	return min(first<<min(failures, maxDoublings), most)
}

// priority is a task's urgency, which depends on who waits for it.
type priority uint8

const (
	routine   priority = iota // no client waits for the task
	requested                 // a request may wait, or has run without the result
	blocking                  // a client can neither continue nor release its connection
)

// task is a job with its scheduling state. All clients that ask for the job share one attempt, so
// the job is never queued twice or run twice at once. The library's lock guards the task.
type task struct {
	// job is the work. It runs without the library's lock.
	job func(context.Context, *worker) error

	slow bool // the job is a search that is expected to take long
	hung bool // its last attempt has timed out
	// overran means that the job is a search whose last attempt was slow. Requests do not wait for the
	// next attempt, and a code change does not shorten the pause before that attempt.
	overran     bool
	resubmitted bool // the task was resubmitted while it ran
	priority    priority

	lane     *list.List // the task's queue; nil if it is not queued
	element  *list.Element
	done     chan struct{} // closed when the queued or running attempt ends; nil: there is none
	since    time.Time     // when the attempt was submitted
	failures int           // consecutive failures
	retryAt  time.Time
}

func (t *task) progress() progress { return progress{t.done, t.since} }

func (t *task) running() bool { return t.done != nil && t.lane == nil }

func (t *task) retryNow() {
	if !t.overran {
		t.retryAt = time.Time{}
	}
}

// end marks the task as idle, and wakes the goroutines that wait for its attempt.
func (t *task) end() {
	close(t.done)
	t.done = nil
	t.resubmitted = false
	t.priority = routine
}

// scheduler orders the tasks of a library by priority. A task that failed last time ranks as routine.
// Slow and hanging tasks get at most half of the workers, so that they cannot occupy all of them.
type scheduler struct {
	quick                [blocking + 1]list.List // queues of *task, by priority
	slow                 list.List
	workers, slowWorkers int
	busy                 int          // workers that run a task
	backlog              atomic.Int32 // length of quick[requested], for readers without the lock
}

// maxWorkers returns how many connections may normally read catalogs at a time: a quarter of the
// pool, but at least two. A pool of one or two connections gets one worker.
func maxWorkers(poolSize int) int { return max(poolSize/4, min(2, poolSize-1), 1) }

// usualBacklog is the number of queued tasks that counts as normal. For a longer queue, workerLimit
// allows up to two workers per extra task.
const usualBacklog = 32

// workerLimit returns the current limit on workers, and the size of the pool. The limit is normally
// maxWorkers. It rises to at most three quarters of the pool when tasks pile up, as they do with a
// cold cache. Clients hold no connections while they wait for those tasks, so workers can use the
// idle ones. The caller holds the library's lock.
func (l *Library) workerLimit() (workers, poolSize int) {
	s := &l.scheduler
	size, inUse := l.pool()
	return max(maxWorkers(size), min(2*(s.queued()-usualBacklog), s.workers+size-inUse-size/16-1, size*3/4)), size
}

// submit queues t, starts a worker if needed, and returns the attempt to wait for. If t is already
// running, it runs again after that attempt succeeds. The result is zero if t is backing off or the
// library has stopped. The caller holds the library's lock.
func (l *Library) submit(t *task, p priority) progress {
	now := time.Now()
	if l.closed() || t.done == nil && now.Before(t.retryAt) {
		return progress{}
	}
	t.priority = max(t.priority, p)
	if t.running() {
		t.resubmitted = true
		return t.progress()
	}
	if t.done == nil {
		t.done, t.since = make(chan struct{}), now
	}
	s := &l.scheduler
	s.enqueue(t)
	if workers, size := l.workerLimit(); s.workers < s.allowedWorkers(workers, size) && s.workers-s.busy < s.runnable(workers) {
		s.workers++
		l.workers.Go(func() { (&worker{lib: l}).run(l.ctx) })
	}
	return t.progress()
}

func (s *scheduler) enqueue(t *task) {
	lane := &s.quick[t.priority]
	switch {
	case t.slow || t.hung:
		lane = &s.slow
	case t.failures > 0:
		lane = &s.quick[routine]
	}
	if t.lane != lane {
		s.dequeue(t)
		t.lane, t.element = lane, lane.PushBack(t)
		s.backlog.Store(int32(s.quick[requested].Len()))
	}
}

func (s *scheduler) dequeue(t *task) {
	if t.lane != nil {
		t.lane.Remove(t.element)
		t.lane, t.element = nil, nil
		s.backlog.Store(int32(s.quick[requested].Len()))
	}
}

// cancel ends a task without running it, if it is queued.
func (s *scheduler) cancel(t *task) {
	if t.lane != nil {
		s.dequeue(t)
		t.end()
	}
}

// allowedWorkers returns how many workers may run, given the results of workerLimit. If slow tasks
// occupy all workers, it allows one more, so that lookups need not wait for them. That extra worker
// must fit in the pool.
func (s *scheduler) allowedWorkers(workers, poolSize int) int {
	return max(workers, min(s.slowWorkers+1, poolSize))
}

func (s *scheduler) freeSlowWorkers(workers int) int { return max(max(workers/2, 1)-s.slowWorkers, 0) }

// runnable returns how many queued tasks could start now.
func (s *scheduler) runnable(workers int) int {
	return s.queued() - max(s.slow.Len()-s.freeSlowWorkers(workers), 0)
}

// lanes returns the queues, the most urgent first.
func (s *scheduler) lanes() [4]*list.List {
	return [...]*list.List{&s.quick[blocking], &s.quick[requested], &s.quick[routine], &s.slow}
}

func (s *scheduler) queued() (n int) {
	for _, lane := range s.lanes() {
		n += lane.Len()
	}
	return n
}

// next takes a task off its queue and marks it as running. The arguments are the results of
// workerLimit. If next returns nil, the calling worker is no longer counted and must exit.
//
// Urgent tasks normally go first. But if there are several workers, a third of them prefer slow
// tasks, which might otherwise never run.
func (s *scheduler) next(workers, poolSize int) (t *task, slow bool) {
	if s.workers > s.allowedWorkers(workers, poolSize) || s.runnable(workers) == 0 {
		s.workers--
		return nil, false
	}
	lanes, lane := s.lanes(), &s.slow
	if s.slow.Len() == 0 || s.slowWorkers >= max(workers/3, 1) || s.workers == 1 {
		lane = lanes[slices.IndexFunc(lanes[:], func(l *list.List) bool { return l.Len() > 0 })]
	}
	t, slow = lane.Front().Value.(*task), lane == &s.slow
	s.dequeue(t)
	if s.busy++; slow {
		s.slowWorkers++
	}
	return t, slow
}

// finish ends the attempt that scheduler.next started. A failed task backs off. A successful task
// is queued again if it was resubmitted while it ran. The caller holds the library's lock.
func (l *Library) finish(t *task, slow bool, err error) {
	s := &l.scheduler
	if s.busy--; slow {
		s.slowWorkers--
	}
	again, p := t.resubmitted, t.priority
	t.hung = queryTimedOut(err)
	t.end()
	l.holders.attemptEnded()
	if err != nil {
		if at := time.Now().Add(backoff(firstRetry, t.failures, maxRetryDelay)); at.After(t.retryAt) {
			t.retryAt = at
		}
		t.failures++
	} else if t.failures = 0; again {
		l.submit(t, p)
	}
}

// abandon ends the queued tasks without running them.
func (s *scheduler) abandon() {
	for _, lane := range s.lanes() {
		for lane.Len() > 0 {
			s.cancel(lane.Front().Value.(*task))
		}
	}
}
