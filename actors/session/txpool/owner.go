package txpool

import "sync"

// ownership gives a Client's state to one goroutine at a time. A request owns it from the time it has
// been read to its end. Timers and other goroutines do not wait for ownership: they submit a task,
// which runs at once if the client is idle, and otherwise when the request is over.
type ownership struct {
	mu    sync.Mutex
	queue *ownerQueue // nil without an owner; &noWaiters unless a task or goroutine is waiting
}

type ownerQueue struct {
	tasks []func()
	freed chan struct{}

	awaited   bool   // a goroutine waits in acquire
	interrupt func() // see interruptWith; may be nil
}

// noWaiters is a sentinel for "owned, and nothing is waiting", and is never modified. A separate flag would
// enlarge every Client.
var noWaiters ownerQueue

// acquire waits until the caller is the owner.
func (o *ownership) acquire() {
	o.mu.Lock()
	for o.queue != nil {
		q := o.waiting()
		q.awaited = true
		if q.interrupt != nil {
			q.interrupt()
		}
		o.mu.Unlock()
		<-q.freed
		o.mu.Lock()
	}
	o.queue = &noWaiters
	o.mu.Unlock()
}

// interruptWith lets the owner's long task end early: interrupt is called if a goroutine waits in acquire, now or before
// the ownership ends. It must not block.
func (o *ownership) interruptWith(interrupt func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.waiting()
	q.interrupt = interrupt
	if q.awaited {
		interrupt()
	}
}

// submit runs a task as the owner, now or later. Tasks run in the order of their submission.
func (o *ownership) submit(task func()) {
	o.mu.Lock()
	if o.queue != nil {
		q := o.waiting()
		q.tasks = append(q.tasks, task)
		o.mu.Unlock()
		return
	}
	o.queue = &noWaiters
	o.mu.Unlock()
	defer o.release()
	task()
}

// release runs the submitted tasks, and ends the caller's ownership.
func (o *ownership) release() {
	o.mu.Lock()
	q := o.queue
	if len(q.tasks) > 0 {
		task := q.tasks[0]
		q.tasks = q.tasks[1:]
		o.mu.Unlock()
		defer o.release()
		task()
		return
	}
	o.queue = nil
	o.mu.Unlock()
	if q != &noWaiters {
		close(q.freed)
	}
}

func (o *ownership) waiting() *ownerQueue {
	if o.queue == &noWaiters {
		o.queue = &ownerQueue{freed: make(chan struct{})}
	}
	return o.queue
}
