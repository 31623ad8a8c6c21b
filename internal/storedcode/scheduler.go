package storedcode

import (
	"container/list"
	"context"
	"time"
)

// After a failure, a task or a lookup pauses for firstRetry, doubling up to lastRetry.
const (
	firstRetry   = 100 * time.Millisecond
	lastRetry    = 4 * time.Second
	maxDoublings = 16
)

func backoff(first time.Duration, failures int, most time.Duration) time.Duration {
	return min(first<<min(failures, maxDoublings), most)
}

// priority says who depends on a task.
type priority uint8

const (
	routine   priority = iota // nobody waits
	requested                 // a request may wait, or has run without the result
	blocking                  // a client can neither continue nor release its connection
)

// job is the work of a task. It runs without the lock.
type job interface {
	run(ctx context.Context, w *worker) error
}

// task is a job that is queued or running at most once, however many clients ask for it. The lock
// guards it.
type task struct {
	job  job
	slow bool // it is expected to take long

	lane     *list.List // in which it is queued; nil: it is not
	element  *list.Element
	running  bool
	again    bool // it was submitted while it ran
	priority priority
	done     chan struct{} // closed when the queued or running attempt ends; nil: there is none
	since    time.Time     // when that was submitted
	failures int           // in a row
	retryAt  time.Time
}

func (t *task) progress() progress { return progress{t.done, t.since} }

func (t *task) retryNow() { t.failures, t.retryAt = 0, time.Time{} }

// end wakes those who wait for the task's attempt.
func (t *task) end() {
	close(t.done)
	t.done, t.running, t.again, t.priority = nil, false, false, routine
}

// scheduler orders the tasks of a library. Slow tasks, and those that failed last time, get at most
// half of the workers, so that locked or hanging databases cannot occupy all of them.
type scheduler struct {
	urgent, normal, slow list.List // of *task
	workers, slowWorkers int
	busy                 int // workers that run a task
}

// maxWorkers returns how many connections may read catalogs at a time: a quarter of the pool, or
// two if that leaves one for clients.
func maxWorkers(poolSize int) int { return max(poolSize/4, min(2, poolSize-1), 1) }

// submit has a task run, unless it is backing off. The lock is held.
func (l *Library) submit(t *task, p priority) progress {
	now := time.Now()
	if l.work.stopped || t.done == nil && now.Before(t.retryAt) {
		return progress{}
	}
	if t.priority = max(t.priority, p); t.running {
		t.again = true
		return t.progress()
	}
	if t.done == nil {
		t.done, t.since = make(chan struct{}), now
	}
	s := &l.scheduler
	s.enqueue(t)
	if size, _ := l.pool(); s.workers < maxWorkers(size) && s.workers-s.busy < s.runnable(maxWorkers(size)) {
		s.workers++
		l.work.start((&worker{lib: l}).run)
	}
	return t.progress()
}

func (s *scheduler) enqueue(t *task) {
	lane := &s.normal
	switch {
	case t.slow || t.failures > 0:
		lane = &s.slow
	case t.priority == blocking:
		lane = &s.urgent
	}
	if t.lane != lane {
		s.dequeue(t)
		t.lane, t.element = lane, lane.PushBack(t)
	}
}

func (s *scheduler) dequeue(t *task) {
	if t.lane != nil {
		t.lane.Remove(t.element)
		t.lane, t.element = nil, nil
	}
}

func (s *scheduler) slowRoom(workers int) int { return max(max(workers/2, 1)-s.slowWorkers, 0) }

// runnable returns how many queued tasks could start now.
func (s *scheduler) runnable(workers int) int {
	return s.urgent.Len() + s.normal.Len() + min(s.slow.Len(), s.slowRoom(workers))
}

// next starts the next task for a worker, given the allowed number of workers. It returns nil if the
// worker must exit. With several workers, one serves the slow lane first, so that it always advances.
func (s *scheduler) next(workers int) (t *task, slow bool) {
	var lane *list.List
	switch slowReady := s.slow.Len() > 0 && s.slowRoom(workers) > 0; {
	case s.workers > workers:
	case slowReady && s.slowWorkers == 0 && s.workers > 1:
		lane = &s.slow
	case s.urgent.Len() > 0:
		lane = &s.urgent
	case s.normal.Len() > 0:
		lane = &s.normal
	case slowReady:
		lane = &s.slow
	}
	if lane == nil {
		s.workers--
		return nil, false
	}
	t, slow = lane.Front().Value.(*task), lane == &s.slow
	s.dequeue(t)
	t.running = true
	if s.busy++; slow {
		s.slowWorkers++
	}
	return t, slow
}

// finish ends the attempt that next has started. The lock is held.
func (l *Library) finish(t *task, slow bool, err error) {
	s := &l.scheduler
	if s.busy--; slow {
		s.slowWorkers--
	}
	again, p := t.again, t.priority
	if t.end(); err != nil {
		if at := time.Now().Add(backoff(firstRetry, t.failures, lastRetry)); at.After(t.retryAt) {
			t.retryAt = at
		}
		t.failures++
	} else if t.failures = 0; again {
		l.submit(t, p)
	}
}

// abandon ends the queued tasks without running them.
func (s *scheduler) abandon() {
	for _, lane := range []*list.List{&s.urgent, &s.normal, &s.slow} {
		for lane.Len() > 0 {
			t := lane.Front().Value.(*task)
			s.dequeue(t)
			t.end()
		}
	}
}
