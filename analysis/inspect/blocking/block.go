package blocking

import (
	"cmp"
	"slices"
	"time"
)

// Block describes what one session waits for.
type Block struct {
	// Blocker is the head of the session's chain, or the first waiting schema change on the way there. The server may
	// name an earlier waiter instead of a lock's owner, so the chain is followed. Requests behind a schema change can
	// continue as soon as that is canceled.
	Blocker SPID
	Direct  SPID          // the blocker that the server names
	Waited  time.Duration // the longest current wait of the session's tasks
	Lock    Lock          // of that wait
	// ChangesSchema means that the session itself waits for a schema modification lock.
	ChangesSchema bool
}

// Lock is a resource and the mode in which a session wants it. It is zero if the server does not describe the resource.
type Lock struct{ Type, Resource string }

// Inactive returns a time for which a session has certainly been idle or blocked, and so has released no lock.
func (a *Answer) Inactive(spid SPID) time.Duration {
	if waits := a.waits.byWaiter[spid]; len(waits) > 0 {
		return slices.MinFunc(waits, func(x, y Wait) int { return cmp.Compare(x.For, y.For) }).For
	}
	return max(a.Sessions[spid].Idle-time.Second, 0) // DATEDIFF counts the boundaries between seconds
}

// Waits reports whether a session waits for a lock. It is false in the answers of other processes.
func (a *Answer) Waits(spid SPID) bool { return len(a.waits.byWaiter[spid]) > 0 }

// BlockOf returns what a session waits for. It returns false if the session does not wait, or if its chain ends in a
// deadlock, which the server resolves.
func (a *Answer) BlockOf(spid SPID) (b Block, blocked bool) {
	if !a.Waits(spid) {
		return b, false
	}
	g := a.waits
	own := g.longestWait(spid)
	b = Block{Blocker: own.Blocker, Direct: own.Blocker, Waited: own.For, ChangesSchema: g.changesSchema(spid)}
	if own.Resource != "" {
		b.Lock = Lock{own.Type, own.Resource}
	}
	for steps := 0; a.Waits(b.Blocker) && !g.changesSchema(b.Blocker); steps++ {
		if steps == len(g.byWaiter) {
			return Block{}, false
		}
		b.Blocker = g.longestWait(b.Blocker).Blocker
	}
	return b, true
}

func (g graph) longestWait(spid SPID) Wait {
	return slices.MaxFunc(g.byWaiter[spid], func(x, y Wait) int {
		return cmp.Or(cmp.Compare(x.For, y.For), cmp.Compare(y.Blocker, x.Blocker))
	})
}

func (g graph) changesSchema(spid SPID) bool {
	return slices.ContainsFunc(g.byWaiter[spid], Wait.changesSchema)
}
