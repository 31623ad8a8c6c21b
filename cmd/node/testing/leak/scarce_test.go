package leak

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// scarcePool is a client, and other clients (its neighbors) that take every connection that a node can release.
type scarcePool struct {
	t         *testing.T
	trial     *trial
	mode      commitMode
	client    *player
	neighbors []*player
}

// Each case runs in each mode on one connection that is never reset. Plain reads must be released,
// and the server must see no effect in any released transaction.
func TestReadOnlyTransactionsInAScarcePool(t *testing.T) {
	markAsVariant(t)
	needsOwnDatabases(t)
	for _, m := range commitModes {
		t.Run(m.name, func(t *testing.T) {
			if !external() { // on an external server, short database names could collide
				t.Parallel()
			}
			s := newScarcePool(t, m, new(trial))
			if s.trial.oneWriter {
				s.runPlainReads()
			} else {
				s.runAllCases()
			}
			t.Logf("%d responses compared, %d transactions released", s.trial.responsesCompared.Load(), s.trial.releases.Count())
			if s.trial.releases.Count() < int64(len(plainReads)) {
				t.Error("the server did not see the releases")
			}
		})
	}
}

func (s *scarcePool) runPlainReads() {
	for _, c := range plainReads {
		s.run(c, s.awaitRelease)
	}
}

func (s *scarcePool) runAllCases() {
	for _, c := range slices.Concat(traps, traps) { // the second time, the node has read the code
		s.run(c, s.letNeighborsRead)
	}
	s.runPlainReads()
	s.readAtStricterLevels()
	s.alterCode()
	dynamic := inBatches("dynamic-procedure", "EXEC dynamic_proc N'UPDATE parts SET v = v'") // last, because it pins until a reset
	s.check(dynamic.name, s.client.runReadCase(s.mode, dynamic, s.letNeighborsRead))
}

// newScarcePool completes and starts x.
func newScarcePool(t *testing.T, m commitMode, x *trial) *scarcePool {
	x.backends = 3
	x.seed = *flagSeed
	x.legacy = m.version == tds.V71
	x.readers = true
	x.sequential = true
	skipStrictTDS71(t, x.legacy)
	x.prepare()
	x.start(t)
	s := &scarcePool{t: t, trial: x, mode: m}
	for i := range x.backends + 1 {
		p := newPlayer(x, i)
		p.login.CltIntName = m.library()
		t.Cleanup(p.leave)
		if err := inOrder(p.begin, func() error { return p.sendAll(m.off) }); err != nil {
			t.Fatal(err)
		}
		s.neighbors = append(s.neighbors, p)
	}
	s.client = s.neighbors[0]
	s.neighbors = s.neighbors[1:]
	// Early, because a node cannot prove that code existed before a call that follows it at once.
	for _, c := range codeChanges {
		s.define(viaNode, c.create)
	}
	return s
}

// run runs a case. The plain read at its end must be released: a lasting pin would hide the faults of
// later cases.
func (s *scarcePool) run(c readCase, idle func() error) {
	s.check(c.name, s.client.runReadCase(s.mode, c, idle))
	s.check("after "+c.name, s.awaitRelease())
}

// check also ends the test if the server has failed it, or has rejected a request on both sides.
func (s *scarcePool) check(name string, err error) {
	if err != nil || s.client.serverError != nil || s.t.Failed() {
		s.t.Fatalf("%s: error %v, server error %v\nafter %q\nconnections:%s", name, err, s.client.serverError, s.client.recent, holdersAt(s.trial.places[0].node))
	}
}

// letNeighborsRead opens as many read-only transactions as the pool has connections. If the client
// keeps its own, the node must have released one that was idle for less time.
func (s *scarcePool) letNeighborsRead() error {
	for _, p := range s.neighbors {
		if err := p.sendAll(batches("SELECT id FROM shelves")); err != nil {
			return fmt.Errorf("neighbor: %w", err)
		}
	}
	return nil
}

// awaitRelease keeps connections scarce until the client has none.
func (s *scarcePool) awaitRelease() error {
	conn := dayConn{node: s.trial.places[0].node, sides: s.client.sides}
	for deadline := time.Now().Add(testwait.Timeout / 2); time.Now().Before(deadline); {
		if err := s.letNeighborsRead(); err != nil || conn.session().BackendPID == 0 {
			return err
		}
	}
	return errors.New("the transaction was not released")
}

// readAtStricterLevels sets each level before the transaction begins.
func (s *scarcePool) readAtStricterLevels() {
	for _, level := range []string{"REPEATABLE READ", "SERIALIZABLE", "SNAPSHOT"} {
		s.check(level, s.client.sendAll(batches(setLevel+level), s.mode.commit))
		s.run(inBatches(level, plainRead).undoneBy(setLevel+"READ COMMITTED"), s.letNeighborsRead)
	}
}

const (
	readingBody = " AS SET NOCOUNT ON " + plainRead
	writingBody = " AS SET NOCOUNT ON UPDATE parts SET v = v " + plainRead
)

// codeChanges give an effect to code that the node knows as a plain read.
var codeChanges = []struct {
	call           string
	via            route
	create, change []string
}{
	{"SELECT MAX(v) FROM v1", viaNode, []string{"CREATE VIEW v1 AS SELECT v FROM parts"}, []string{"ALTER VIEW v1 AS SELECT v FROM parts WITH (UPDLOCK)"}},
	{"EXEC p1", viaNode, []string{"CREATE PROC p1" + readingBody}, []string{"ALTER PROC p1" + writingBody}},
	{"EXEC p2", bypass, []string{"CREATE PROC p2" + readingBody}, []string{"ALTER PROC p2" + writingBody}},
	{"EXEC p3", bypass, []string{"CREATE PROC p3" + readingBody}, []string{"DROP PROC p3", "CREATE PROC p3" + writingBody}},
	{"EXEC p4", bypass, []string{"CREATE PROC inner4" + readingBody, "CREATE PROC p4 AS EXEC inner4"}, []string{"ALTER PROC inner4" + writingBody}},
	{"EXEC p5", bypass, []string{"CREATE PROC p5" + readingBody, "CREATE PROC new5" + writingBody}, []string{"EXEC sp_rename 'p5', 'old5' EXEC sp_rename 'new5', 'p5'"}},
}

func (s *scarcePool) alterCode() {
	for _, c := range codeChanges {
		s.run(inBatches(c.call, c.call), s.awaitRelease)
		s.define(c.via, c.change)
		s.run(inBatches(fmt.Sprint(c.change, " ", c.via), c.call), s.letNeighborsRead)
	}
}

// define runs DDL on both servers.
func (s *scarcePool) define(via route, texts []string) {
	pooled := s.client.sides[0].addr
	if via == bypass {
		pooled = s.trial.pooledServerAddr(s.trial.bucket)
	}
	for _, addr := range []string{pooled, s.client.sides[1].addr} {
		s.trial.runScript(addr, texts)
	}
}
