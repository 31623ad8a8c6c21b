package spidblocks

import (
	"errors"
	"maps"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/limits"
)

const (
	// quarantine is how long the blocks of a process stay taken after it has left the fleet. It may have been cut off
	// with its clients, or have passed them to a process that has not announced their numbers yet.
	quarantine = 5 * time.Minute
	// maxProcesses limits the processes that are remembered.
	maxProcesses = 1024
)

var errTooManyProcesses = errors.New("too many processes have announced aliases for @@SPID")

// others is what a process knows about the blocks of the other processes. It is safe for concurrent use.
type others struct {
	mu  sync.Mutex
	all map[limits.Process]*other
}

type other struct {
	holdings spidalias.Holdings
	seen     time.Time // when the fleet last listed the process, or its holdings changed
	older    bool      // its version has no aliases
}

func (o *other) departed(now time.Time) bool { return now.Sub(o.seen) > quarantine }

// entry returns the record of a process, or nil if there is no room for it. It needs mu.
func (o *others) entry(p limits.Process, now time.Time) *other {
	if o.all == nil {
		o.all = map[limits.Process]*other{}
	}
	if o.all[p] == nil && len(o.all) < maxProcesses {
		o.all[p] = &other{seen: now}
	}
	return o.all[p]
}

// record keeps the holdings of a process, unless later ones are known. It returns false if there is no room.
func (o *others) record(p limits.Process, h spidalias.Holdings, now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.entry(p, now)
	if e != nil && h.Sequence > e.holdings.Sequence {
		e.holdings, e.seen = h, now
	}
	return e != nil
}

// listed records that a process belongs to the fleet, and whether it has refused the call as unknown. It reports
// whether the process has ever done so.
func (o *others) listed(p limits.Process, refused bool, now time.Time) (older bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.entry(p, now)
	if e == nil {
		return refused
	}
	e.seen, e.older = now, e.older || refused
	return e.older
}

// taken returns the blocks of the other processes, and the number of all processes.
func (o *others) taken() (blocks spidalias.Blocks, processes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, e := range o.all {
		blocks = blocks.Union(e.holdings.All())
	}
	return blocks, len(o.all) + 1
}

// forgetDeparted frees the blocks of the processes whose quarantine has ended. Call it only after the whole fleet was listed.
func (o *others) forgetDeparted(now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.all, func(_ limits.Process, e *other) bool { return e.departed(now) })
}

// removeDeparted removes the processes whose quarantine has ended from the contents of the register.
func (o *others) removeDeparted(stored map[limits.Process]spidalias.Holdings, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(stored, func(p limits.Process, _ spidalias.Holdings) bool { return o.all[p] != nil && o.all[p].departed(now) })
}
