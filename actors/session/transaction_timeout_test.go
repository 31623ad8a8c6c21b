package session

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// pausable are the commit modes in which a pause delays the first statement in both pooling modes.
var pausable = map[string]manualCommit{
	"request":      {version: tds.V74},
	"implicit 7.1": {version: tds.V71, begin: "SET IMPLICIT_TRANSACTIONS ON"},
}

func eachPoolingAndVersion(t *testing.T, run func(t *testing.T, s skipping, m manualCommit)) {
	t.Helper()
	for name, m := range pausable {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachPooling(t, func(t *testing.T, s skipping) { run(t, s, m) })
		})
	}
}

func (s skipping) timeOutPaused(c *tdstest.Client, text string) {
	s.t.Helper()
	s.timeOutInPause(c, func() error { return c.Batch(text, 0) })
}

// timeOutInStall sends a request and its cancel, as the node finds them after a stall.
func (s skipping) timeOutInStall(c *tdstest.Client, text string) {
	s.t.Helper()
	s.endStall()
	sendBatch(s.t, c, text)
	s.cancel(c)
	testwait.Pause(s.t.Context(), time.Second)
}

// pause leaves the client idle until its requests can be new work. It then sends one that neither reads nor writes, because
// only a request revises a mark.
func (s skipping) pause(c *tdstest.Client) {
	s.t.Helper()
	testwait.Pause(s.t.Context(), unserved.GiveUpAfter)
	query(s.t, c, "DECLARE @unused int")
}

func (m manualCommit) sendCommit(t *testing.T, c *tdstest.Client) {
	t.Helper()
	if m.begin != "" {
		sendBatch(t, c, "IF @@TRANCOUNT > 0 COMMIT"+m.next)
	} else if err := c.TransMgr(tds.TransMgr{Type: tds.TMCommit, BeginNext: true}); err != nil {
		t.Fatal(err)
	}
}

// expectNextTransaction checks that the client is in a new transaction, which it can roll back or commit.
func (s skipping) expectNextTransaction(c *tdstest.Client, m manualCommit) {
	s.t.Helper()
	s.expectMarks(0)
	for _, how := range []tds.TransMgrType{tds.TMRollback, tds.TMCommit} {
		query(s.t, c, addStock)
		m.end(s.t, c, how)
	}
	s.expectStored(1)
}

func TestLockInAnIncompleteTransactionKeepsItsConnectionUntilTheCommit(t *testing.T) {
	t.Parallel()
	eachSkip(t, func(s skipping, m manualCommit, skip func(*tdstest.Client, string), cause string) {
		c, other := s.reader(m), s.connect(credentials())
		skip(c, addStock)
		query(s.t, c, lockStock)
		query(s.t, c, "EXEC lock_stock")
		s.timesOutInQueue(other, "SELECT 1", 5*time.Second)
		connected := s.srv.Connections()
		_ = other.Close() // it has a mark too
		eventually(s.t, "the other client has left", func() bool { return s.srv.Connections() < connected })
		s.checkEmptyCommit(c, m, cause)
		s.occupy()()
	})
}

func TestLockAndCommitAfterTimeoutsInAPause(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		s.timeOutPaused(c, lockStock)
		s.expectMarks(1)
		query(t, c, lockStock+" WHERE n > 0")
		s.expectMarks(0)
		m.end(t, c, tds.TMCommit)
		s.timeOutPaused(c, lockStock+" "+addStock)
		s.expectMarks(1)
		query(t, c, lockStock)
		s.checkEmptyCommit(c, m, "canceled")
	})
}

func TestCommitFailsAfterASkippedTransactionStatement(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		for _, skipped := range [][]string{{addStock + " COMMIT"}, {"BEGIN TRAN " + addStock + " COMMIT"}, {addStock, "IF 1 = 0 ROLLBACK"}} {
			t.Log(skipped)
			for _, text := range skipped {
				s.timeOutPaused(c, text)
			}
			m.sendCommit(t, c)
			expectFailedCommit(t, c, "canceled")
		}
		s.timeOutPaused(c, "BEGIN TRAN "+addStock)
		sendBatch(t, c, "COMMIT") // meant for the nested transaction, so the program would continue the outer one
		expectIncomplete(t, c, "canceled")
		s.expectStored(0)
	})
}

func TestWriteThatHasRunOnTheServerIsNeitherRepeatedNorCommitted(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		s := startSkipping(t)
		c := s.reader(m)
		s.timeOutAtServer(c, addStock)
		expectRefused(t, c, addStock+waitForever, "canceled")
		s.checkEmptyCommit(c, m, "canceled")
	}))
}

const waitForever = " WAITFOR DELAY '01:00:00'"

// timeOutAtServer cancels a request that has waited in the queue, after its text has run.
func (s skipping) timeOutAtServer(c *tdstest.Client, text string) {
	s.t.Helper()
	leave := s.occupy()
	s.enqueue(c, text+waitForever, unserved.BlameAfter+time.Millisecond)
	leave()
	testwait.Pause(s.t.Context(), time.Minute)
	s.cancel(c)
}

func TestXactAbortAdmitsARetryOnlyIfNoWriteWasRolledBack(t *testing.T) {
	t.Parallel()
	for _, version := range []tds.Version{tds.V71, tds.V74} {
		t.Run(version.String(), virtual(func(t *testing.T) {
			s := startSkipping(t)
			c := s.reader(manualCommit{version: version, begin: "SET XACT_ABORT ON"})
			query(t, c, "BEGIN TRAN")
			s.timeOut(c, addStock)
			expectTrue(t, c, "@@TRANCOUNT = 0")
			for _, text := range []string{"BEGIN TRAN", addStock, "COMMIT", "BEGIN TRAN", "UPDATE stock SET n = 0"} {
				query(t, c, text)
			}
			s.timeOutInStall(c, addStock)
			s.occupy()() // the transaction has released its locks and its connection
			query(t, c, "BEGIN TRAN")
			expectRefused(t, c, addStock, "canceled")
			expectRefused(t, c, "COMMIT", "canceled")
			s.expectStored(1)

			query(t, c, "BEGIN TRAN")
			s.timeOutAtServer(c, addStock)
			query(t, c, "BEGIN TRAN")
			s.expectMarks(1)
		}))
	}
}

func TestBeginKeepsTheMarkOfAPausedWriteUnderXactAbort(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := manualCommit{version: m.version, begin: "SET XACT_ABORT ON"}.connect(t, s.node)
		s.timeOutPaused(c, "BEGIN TRAN "+addStock)
		query(t, c, "BEGIN TRAN")
		expectRefused(t, c, addStock, "canceled")
	})
}

func TestSkippedOptionsAreSet(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]string{"shared": "SET NOCOUNT OFF", "pinned": "CREATE TABLE #t (n int)", "XACT_ABORT": "SET XACT_ABORT ON"} {
		t.Run(name, func(t *testing.T) {
			eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
				c := m.connect(t, s.node)
				query(t, c, before)
				m.end(t, c, tds.TMCommit)
				s.timeOutPaused(c, "SET DATEFORMAT dmy; SET DATEFIRST 3 SET ROWCOUNT 0")
				s.expectMarks(0)
				expectTrue(t, c, "MONTH(CAST('03/04/2027' AS datetime)) = 4 AND @@DATEFIRST = 3")
				query(t, c, addStock)
				s.timeOutInStall(c, "SET DATEFIRST 4")
				expectTrue(t, c, "@@DATEFIRST = 4")
				m.end(t, c, tds.TMCommit)
				s.expectStored(1)
				expectTrue(t, c, "MONTH(CAST('03/04/2027' AS datetime)) = 4 AND @@DATEFIRST = 4")
			})
		})
	}
}

func TestSkippedOptionsFollowTheirReset(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := manualCommit{version: m.version, begin: "SET LOCK_TIMEOUT 5"}.connect(t, s.node)
		s.timeOutInPause(c, func() error { return c.Batch("SET DATEFIRST 3", tds.StatusReset) })
		expectTrue(t, c, "@@DATEFIRST = 3 AND @@LOCK_TIMEOUT = -1")
	})
}

func TestSkippedOptionsThatAreLost(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		for _, text := range []string{"USE master", "SET DATEFIRST 3 SET NOEXEC ON"} {
			t.Log(text)
			s.expectTimeoutLosesState(manualCommit{version: m.version, begin: "SELECT 1"}.connect(t, s.node), text)
		}
	})
	t.Run("cannot be restored", virtual(func(t *testing.T) {
		s := startSkipping(t)
		s.expectTimeoutLosesState(s.connect(credentials()), "SET IDENTITY_INSERT stock ON")
	}))
}

func TestSkippedValuesThatOnlyTheServerCanValidate(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		s := startSkipping(t)
		for _, text := range []string{"SET LANGUAGE Klingon", "SET DATEFIRST 3 SET LANGUAGE N'Klingon'", "SET RESULT_SET_CACHING ON"} {
			t.Log(text)
			s.expectTimeoutLosesState(manualCommit{version: m.version, begin: "SELECT 1"}.connect(t, s.node), text)
		}
		c := s.reader(m)
		s.timeOut(c, "SET LANGUAGE german")
		expectTrue(t, c, "@@LANGUAGE = 'Deutsch' AND MONTH(CAST('03/04/2027' AS datetime)) = 4")
		m.end(t, c, tds.TMCommit)
		s.timeOut(c, "SET LANGUAGE English")
		expectTrue(t, c, "@@LANGUAGE = 'us_english' AND MONTH(CAST('03/04/2027' AS datetime)) = 3")
	}))
}

func (s skipping) expectTimeoutLosesState(c *tdstest.Client, text string) {
	s.t.Helper()
	defer func() { _ = c.Close() }()
	s.timeOutPaused(c, text)
	query(s.t, c, "IF @@TRANCOUNT > 0 ROLLBACK")
	expectRefused(s.t, c, addStock, "session state")
}

func TestQuickCancelMarksNothingAndSetsNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		c := s.reader(manualCommit{version: tds.V74})
		for _, text := range []string{addStock, "SET DATEFIRST 3", "SET ROWCOUNT 1"} {
			s.cancelAfter(c, text, time.Millisecond)
		}
		s.expectMarks(0)
		expectTrue(t, c, "@@DATEFIRST = 7")
	})
}

func TestWriteThatIsCanceledInAStallOfTheNodeMarks(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		s.timeOutInStall(c, readStock)
		s.expectMarks(1)
		query(t, c, readStock)
		query(t, c, addStock)
		s.timeOutInStall(c, addStock)
		s.expectMarks(1)
		m.end(t, c, tds.TMRollback)
		s.expectNextTransaction(c, m)

		query(t, c, lockStock)
		query(t, c, addStock)
		s.timeOutInStall(c, addStock)
		m.sendCommit(t, c)
		expectFailedCommit(t, c, "canceled")
		m.end(t, c, tds.TMCommit)
		s.expectStored(1)
	})
}

func TestNamedRollbackAfterAStall(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := manualCommit{version: m.version, begin: "BEGIN TRAN whole " + addStock}.connect(t, s.node)
		s.timeOutInStall(c, addStock)
		query(t, c, "ROLLBACK TRAN whole")
		query(t, c, "BEGIN TRAN "+addStock+" SAVE TRAN part")
		s.timeOutInStall(c, addStock)
		query(t, c, "ROLLBACK TRAN part")
		if r, err := c.Query("COMMIT"); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(refusal.IncompleteTransaction)}) {
			t.Fatalf("got %v, %v, want an incomplete transaction", r.Errors(), err)
		}
		s.expectStored(0)
	})
}

func TestWriteThatIsGivenUpInAStallOfTheNodeMarks(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		query(t, c, addStock)
		s.srv.stalls.Tick(time.Now().Add(-time.Minute))
		body := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: c.Transaction}, Text: addStock}.Append(nil, m.version)
		unfinished := tds.Header{Type: tds.PacketSQLBatch, Length: tds.HeaderSize + len(body), PacketID: 1}.Append(nil)
		if _, err := c.Conn().Write(append(unfinished, body...)); err != nil {
			t.Fatal(err)
		}
		s.cancel(c)
		s.expectMarks(1)
	})
}
