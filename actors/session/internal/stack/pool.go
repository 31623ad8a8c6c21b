package stack

import "sync"

// maxSpares limits a Pool to about 1 MB of stacks.
const maxSpares = 64

// Task is work for a Pool.
type Task interface{ Run() }

// Pool runs each task on a goroutine of its own. While it is open, it keeps some goroutines whose task has
// ended, because their stacks have already grown. The zero Pool is closed.
type Pool struct {
	mu     sync.Mutex
	open   bool
	spares []chan Task // the newest is last, and is the most likely to be in the CPU's cache
}

// Go starts a task. It never waits.
func (p *Pool) Go(t Task) {
	p.mu.Lock()
	last := len(p.spares) - 1
	if last < 0 {
		p.mu.Unlock()
		go p.work(t)
		return
	}
	spare := p.spares[last]
	p.spares = p.spares[:last]
	p.mu.Unlock()
	spare <- t
}

func (p *Pool) work(t Task) {
	t.Run()
	for next := make(chan Task, 1); p.keep(next); t.Run() {
		if t = <-next; t == nil {
			return
		}
	}
}

// keep makes a goroutine a spare, unless there are enough.
func (p *Pool) keep(next chan Task) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.open || len(p.spares) == maxSpares {
		return false
	}
	p.spares = append(p.spares, next)
	return true
}

// Reset ends the spare goroutines, and opens or closes the Pool.
func (p *Pool) Reset(open bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, spare := range p.spares {
		close(spare)
	}
	p.open, p.spares = open, nil
}
