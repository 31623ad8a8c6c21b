package leak

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// Clients with autocommit off idle in their transactions, and then take any other step of the oracle.
func TestLeakOracleWithAutocommitOff(t *testing.T) {
	markAsVariant(t)
	needsOwnDatabases(t)
	for name, legacy := range map[string]bool{"TDS 7.4": false, "TDS 7.1": true} {
		t.Run(name, func(t *testing.T) {
			skipStrictTDS71(t, legacy)
			x := trial{
				clients: *flagClients, backends: *flagBackends, steps: 40, statements: *flagStatements, seed: *flagSeed,
				faults: *flagFaults, restartInterval: *flagRestarts, legacy: legacy, readers: true,
			}
			x.run(t)
			if x.releases.Count() == 0 {
				t.Error("no transaction was released")
			}
		})
	}
}

// readerOps make up about a third of the steps of a trial with readers.
var readerOps = slices.Repeat([]op{
	{"browse", (*player).browse},
	{"browse", (*player).browse},
	{"read-and-edit", (*player).readAndEdit},
}, 15)

// readTransaction reads what a client can see of its transaction and its last request.
const readTransaction = "SELECT @@ROWCOUNT, @@ERROR, @@TRANCOUNT, XACT_STATE(), @@OPTIONS"

func (p *player) sendAll(requests ...[]dayRequest) error {
	for _, r := range slices.Concat(requests...) {
		known := p.sides[0].client.Transaction
		both, err := p.sendAndCompare(r.comparedRequest)
		if err != nil {
			return err
		}
		if err := checkDescriptor(&both[0], known); err != nil {
			return fmt.Errorf("%s: %w", r.what, err)
		}
	}
	return nil
}

// turnAutocommitOff removes the state of earlier steps, and chooses one of the client's modes.
func (p *player) turnAutocommitOff(mayLock bool) (commitMode, error) {
	m := pickRandom(p.r, slices.DeleteFunc(slices.Clone(commitModes), func(m commitMode) bool {
		return (m.version == tds.V71) != (p.login.Version == tds.V71)
	})...)
	level := pickRandom(p.r, "READ COMMITTED", "READ COMMITTED", "READ UNCOMMITTED", "READ UNCOMMITTED", "REPEATABLE READ")
	if level == "REPEATABLE READ" && !mayLock {
		level = "READ COMMITTED"
	}
	return m, inOrder(p.dropPinningState, p.cursorClose, func() error { return p.sendAll(batches("USE app1", setLevel+level), m.off) })
}

// think leaves the client idle for a random time, so that its next request can arrive in any phase of a release.
func (p *player) think() error {
	testwait.Pause(p.run.t.Context(), time.Duration(p.r.Int64N(int64(50*time.Millisecond))))
	return nil
}

// browse leaves a read-only transaction to the next steps.
func (p *player) browse() error {
	if _, err := p.turnAutocommitOff(p.run.server == nil); err != nil {
		return err
	}
	if err := pickRandom(p.r, plainReads...).do(p); err != nil {
		return err
	}
	return p.think()
}

// mayLockParts reports whether a client may keep locks on the shared table until it calls done. On SQL Server, two
// such clients could deadlock in only one of the compared runs. The second client does not wait, because it might
// hold a backend that the first needs.
func (x *trial) mayLockParts() (ok bool, done func()) {
	if x.server != nil && !x.oneWriter && x.partsLocker.TryLock() {
		return true, x.partsLocker.Unlock
	}
	return x.server == nil, func() {}
}

func (p *player) readAndEdit() error {
	mayLock, done := p.run.mayLockParts()
	defer done()
	m, err := p.turnAutocommitOff(mayLock)
	if err != nil {
		return err
	}
	cases := plainReads
	if mayLock {
		cases = slices.Concat(plainReads, traps)
	}
	return p.runReadCase(m, pickRandom(p.r, cases...), p.think)
}

// runReadCase runs a case, idles, writes, and commits or rolls back once. After another rollback, the
// rows show whether the write is durable. Autocommit stays off.
func (p *player) runReadCase(m commitMode, c readCase, idle func() error) error {
	write := fmt.Sprintf("INSERT %s (v) VALUES (%d)", p.table(), p.r.IntN(100))
	resume := pickRandom(p.r, batches(readTransaction, write), batches(readTransaction, write), batches(write))
	if p.run.oneWriter {
		resume = batches(readTransaction)
	}
	end := slices.Concat(pickRandom(p.r, m.commit, m.commit, m.rollback), batches("SELECT @@TRANCOUNT"))
	if c.undo != "" {
		end = slices.Concat(batches(c.undo), end)
	}
	return inOrder(
		func() error { return c.do(p) },
		idle,
		func() error { return p.sendAll(resume, batches("DBCC USEROPTIONS"), end, m.rollback) },
		func() error { return p.sendAll(batches("SELECT COUNT(*), SUM(v) FROM " + p.table())) },
	)
}
