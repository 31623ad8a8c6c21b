package verify

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
)

// headBlocker is the ID of the check on which idle_blocker_timeout depends.
const headBlocker = "head-blocker"

const riskOfGuessedBlocker = "sluice status cannot confirm a head blocker, and idle_blocker_timeout does not work."

// How often and how many times a check asks for a lock wait that it has caused.
const lockWaitPoll, maxLockWaitPolls = 50 * time.Millisecond, 40

func blockerCheck() check {
	c := inspectionCheck(headBlocker, "", riskOfGuessedBlocker, checkHeadBlocker)
	c.title = "The server names the session for whose lock a request waits"
	c.remedy = noBlockerTimeout
	return c
}

// checkHeadBlocker makes the probe wait for an application lock of the inspecting connection.
func checkHeadBlocker(o inspectionProbe) {
	name, holder := newTable().name, o.inspector
	lock := fmt.Sprintf("EXEC sp_getapplock '%s', 'Exclusive', 'Session', %d", name, (o.timeout / 2).Milliseconds())
	o.batch("USE master") // as the holder has, because each database has its own application locks
	o.setup(holder.batch(lock))
	if o.hasOutcome() {
		return
	}
	waiter, head := blocking.SPID(o.conn.SPID), blocking.SPID(holder.conn.SPID)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		o.batch(lock)
	}()
	var err error
	named := false
	for polls := 0; polls < maxLockWaitPolls && !named && err == nil; polls++ {
		select {
		case <-ended:
			polls = maxLockWaitPolls
		case <-time.After(lockWaitPoll):
			named, err = namesBlocker(holder, head, waiter)
		}
	}
	holder.batch("EXEC sp_releaseapplock '" + name + "', 'Session'")
	<-ended
	if err != nil {
		o.err = err
		return
	}
	o.require(named, "session %d waited for session %d, but the query did not show that", waiter, head)
}

func namesBlocker(asker *client, head, waiter blocking.SPID) (bool, error) {
	a, _, err := inspect.ReadLockWaits(asker.catalogQuery)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(a.Chains, blocks(head, waiter)) && a.Sessions[head].User != "", nil
}

// blocks returns a test for the chain in which waiter waits for head.
func blocks(head, waiter blocking.SPID) func(blocking.Chain) bool {
	return func(c blocking.Chain) bool { return c.Head == head && slices.Contains(c.Waiters, waiter) }
}
