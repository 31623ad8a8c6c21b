package status

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/outcomes"
)

// stallThreshold is how long a request or a client must make no progress to count as stalled.
const stallThreshold = 2 * time.Second

// withIdleTimeoutAdvice adds idle_transaction_timeout to help, unless it is set or cannot suit the clients. It warns that
// the timeout disconnects clients, because an application that never reconnects then fails until it is restarted.
func withIdleTimeoutAdvice(help string, applied remedy.Applied) string {
	if applied.IdleTimeout || applied.Unchangeable {
		return help
	}
	return help + " Set idle_transaction_timeout only if the applications can reconnect: it disconnects clients that are idle in a transaction, even if they have only read."
}

// UnbufferedAdvice is the remedy for clients that keep their connections because their results cannot be buffered.
const UnbufferedAdvice = "Raise proxy.mars_memory, unless the node is short of memory. Otherwise, KILL the clients that have stopped reading (SHOW CLIENTS)"

// stall counts a bucket's clients by activity, to explain why its connections make no progress.
type stall struct {
	holders    int // idle clients that are in a transaction or pinned, and so may hold locks
	dormant    int // holders that have been idle for a long time
	readers    int // clients that have stopped reading a result
	unbuffered int // readers whose result does not fit in memory
	blocked    int // clients with a long-running request
	listeners  int // clients in WAITFOR (RECEIVE)
	working    int

	holdersIn, blockedIn []string // the case-folded databases of the holders, and of the blocked clients

	holderProcesses map[uint32]bool
	waiters         []uint32 // the processes of the clients whose requests are queued
	// leaks counts, by pin reason, the dormant holders that have no transaction but only a pin, such as a temporary
	// table. Application locks do not count, because their holders often need a second connection.
	leaks map[string]int64
}

// add counts a client that has a connection.
func (s *stall) add(d *session.Doing) {
	switch {
	case d.Idle && (d.InTx || len(d.Pins) > 0):
		s.holders++
		s.holdersIn = append(s.holdersIn, configs.FoldName(d.Database))
		if s.holderProcesses == nil {
			s.holderProcesses = map[uint32]bool{}
		}
		s.holderProcesses[d.Process] = true
		if d.ClientWait >= stallThreshold {
			s.dormant++
			s.addLeak(d)
		}
	case !d.Idle && d.ClientWait >= stallThreshold:
		s.readers++
		if d.Unbuffered {
			s.unbuffered++
		}
	case d.Running && d.Shape != nil && outcomes.IsListener(d.Text):
		s.listeners++
	case d.Running && d.Served >= stallThreshold, d.Shape == nil && !d.Idle && d.Held >= stallThreshold:
		s.blocked++
		s.blockedIn = append(s.blockedIn, configs.FoldName(d.Database))
	case d.Pool || !d.Idle:
		s.working++
	}
}

func (s *stall) addLeak(d *session.Doing) {
	if d.InTx || slices.ContainsFunc(d.Pins, func(p session.PinInfo) bool { return p.Reason == "app_lock" }) {
		return
	}
	if s.leaks == nil {
		s.leaks = map[string]int64{}
	}
	s.leaks[d.Pins[0].Reason]++
}

// sharesDatabase reports whether a holder is in the database of a long-running request.
func (s *stall) sharesDatabase() bool {
	return slices.ContainsFunc(s.blockedIn, func(database string) bool { return slices.Contains(s.holdersIn, database) })
}

// blockerAdvice says how to find a blocker. It names none, because one node's clients do not show who that is.
func (s *stall) blockerAdvice(c circumstances) string {
	switch {
	case c.blockers.Head() != nil:
		return "SHOW BLOCKERS names the head blocker, with the remedy"
	case s.sharesDatabase():
		return withIdleTimeoutAdvice("Confirm a blocker before you disconnect it; SHOW BLOCKERS says how.", c.applied)
	}
	return "The idle clients are in other databases, and may be harmless. To find a blocker, " + FindBlocker
}

// explain returns why a bucket's queue is not moving, and what an operator can do. Call it only if
// requests are queued. Both results are empty if some client is making progress, or if no known cause
// fits.
func (s *stall) explain(c circumstances) (why finding, help string) {
	moreRoom := "set pool.reserve_connections"
	if c.reserve > 0 {
		moreRoom = fmt.Sprintf("raise both max_connections and reserve_connections (now %d)", c.reserve)
	}
	leak, leaked := commonest(s.leaks, func(n int64) int64 { return n }), int(sumCounts(s.leaks))
	holderWaits := slices.ContainsFunc(slices.Concat(c.queued, s.waiters), func(process uint32) bool { return process != 0 && s.holderProcesses[process] })
	switch {
	case s.working > 0:
	case s.unbuffered > 0:
		return stalledPool.newFinding("%d clients have stopped reading their results while requests are queued, and the memory for unread results is full", s.readers),
			UnbufferedAdvice
	case s.readers > 0:
		return stalledPool.newFinding("%d clients have stopped reading their results while requests are queued", s.readers),
			withIdleTimeoutAdvice("KILL them (SHOW CLIENTS).", c.applied)
	case s.holders > 0 && s.blocked > 0 && c.blockers.NothingBlocked():
		return stalledPool.newFinding("%d idle clients hold a transaction or pin, and %d requests are slow but not blocked", s.holders, s.blocked),
			"SHOW STATEMENTS lists the slow statements. To restore service, raise max_connections if SQL Server has spare capacity"
	case s.holders > 0 && s.blocked > 0 && !holderWaits:
		return stalledPool.newFinding("%d idle clients hold a transaction or lock, and %d requests are blocked or slow", s.holders, s.blocked),
			s.blockerAdvice(c)
	case s.holders > 0 && s.blocked > 0:
		return poolDeadlock.newFinding("%d idle clients hold a transaction or lock, %d requests are blocked or slow, and the idle clients may be waiting for a second connection", s.holders, s.blocked),
			"If the application needs a second connection, " + moreRoom + ". " + s.blockerAdvice(c)
	case s.listeners > 0:
		return stalledPool.newFinding("%d connections wait in WAITFOR (RECEIVE) while requests are queued", s.listeners),
			"limit the listeners with users[].max_connections, or " + moreRoom
	case s.dormant == s.holders && 2*leaked >= max(s.holders, 1):
		if help = c.applied.For(leak); leak == unseenCode {
			help = c.unreadCode.stallRemedy(help)
		}
		return stalledPool.newFinding("%d idle clients are pinned, mostly by %s, while requests are queued", leaked, leak), help + " SHOW PINS shows the statement."
	case s.dormant > 0 && s.dormant == s.holders && !holderWaits:
		return stalledPool.newFinding("%d idle clients hold a transaction or pin while requests are queued", s.holders),
			"SHOW HOLDERS lists them. To restore service, raise max_connections"
	case s.dormant > 0 && s.dormant == s.holders:
		return stalledPool.newFinding("%d idle clients hold a transaction or pin while requests are queued, and may be waiting for a second connection", s.holders),
			"SHOW HOLDERS lists them. To restore service, raise max_connections. If they need a second connection, run fewer of them at once, or " + moreRoom
	}
	return finding{}, ""
}
