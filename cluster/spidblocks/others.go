package spidblocks

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/cluster/fleet"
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
	absent   bool      // the fleet did not list it in the last complete round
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

// record keeps the holdings of a process, unless later ones are known. ok is false if there is no room.
func (o *others) record(p limits.Process, h spidalias.Holdings, now time.Time) (changed, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.entry(p, now)
	if changed = e != nil && h.Supersedes(&e.holdings); changed {
		e.holdings, e.seen = h, now
	}
	return changed, e != nil
}

// listed records that a process belongs to the fleet.
func (o *others) listed(p limits.Process, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e := o.entry(p, now); e != nil {
		e.seen = now
	}
}

// seenBy returns what the other processes leave to self. It inherits the blocks of its node's retired processes, unless
// they can pass clients to another process of the node: neither announcement might then show a client's number.
func (o *others) seenBy(self limits.Process) *spidalias.Others {
	o.mu.Lock()
	defer o.mu.Unlock()
	var seen spidalias.Others
	var inherited spidalias.Blocks
	onlyHeir := true
	for p, e := range o.all {
		h, sibling := &e.holdings, p.Name() == self.Name()
		if !h.Retired {
			seen.Processes++
		}
		if sibling && h.Retired {
			inherited = inherited.Union(h.All())
			seen.Kept.AddAll(&h.Kept)
			continue
		}
		seen.Taken = seen.Taken.Union(h.All())
		onlyHeir = onlyHeir && (!sibling || e.absent)
	}
	if !onlyHeir {
		seen.Taken = seen.Taken.Union(inherited)
	}
	return &seen
}

// noteAbsent records which processes are missing from a list of the whole fleet. It frees the blocks of those whose
// quarantine has ended.
func (o *others) noteAbsent(listed []fleet.Result, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.all, func(_ limits.Process, e *other) bool { return e.departed(now) })
	for p, e := range o.all {
		e.absent = !slices.ContainsFunc(listed, func(r fleet.Result) bool { return r.Process == p })
	}
}

// removeDeparted removes the processes whose quarantine has ended from the contents of the register.
func (o *others) removeDeparted(stored entries, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(stored, func(p limits.Process, _ spidalias.Holdings) bool { return o.all[p] != nil && o.all[p].departed(now) })
}
