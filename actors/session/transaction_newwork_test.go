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

const (
	createNotes = "CREATE TABLE notes (n int)"
	addNote     = "INSERT notes VALUES (1)"
)

func TestExactRetryEndsTheMark(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c, long := m.connect(t, s.node), addStock+padding
		s.timeOutPaused(c, long)
		s.timeOutPaused(c, long)
		query(t, c, readStock)
		query(t, c, long)
		m.end(t, c, tds.TMCommit)
		s.expectStored(1)
	})
}

// JDBC sends a statement with sp_executesql first, then with sp_prepexec, and then with sp_execute.
func TestRetryIsRecognizedByItsTextAndValues(t *testing.T) {
	t.Parallel()
	const declaration, text = "@a int", "UPDATE stock SET n = n + @a"
	eachPooling(t, func(t *testing.T, s skipping) {
		m := pausable["request"]
		c := m.connect(t, s.node)
		for _, value := range []int32{7, 10} {
			s.timeOutInPause(c, func() error {
				return c.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, intParam(textParam(textParam(nil, "", text), "", declaration), 10), 0)
			})
			mustSucceed(t, c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepExec}, intParam(prepareParams(declaration, text), value), 0))
			if value == 10 {
				readSuccess(t, c)
				m.end(t, c, tds.TMCommit)
			} else {
				expectFailedCommit(t, c, "canceled")
				m.end(t, c, tds.TMRollback)
			}
		}
		s.expectStored(1)
	})
}

func TestProgramSavesAfterItsBrowseHasTimedOut(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		query(t, s.direct, createNotes)
		c := m.connect(t, s.node)
		for _, later := range [][]string{{addNote, addStock}, {"SELECT n FROM notes", addStock}} {
			s.timeOutPaused(c, readStock)
			testwait.Pause(t.Context(), unserved.GiveUpAfter)
			for _, text := range later {
				query(t, c, text)
			}
			m.end(t, c, tds.TMRollback)
		}
		s.timeOutPaused(c, lockStock)
		testwait.Pause(t.Context(), unserved.GiveUpAfter)
		expectRefused(t, c, addStock, "canceled")
		s.checkEmptyCommit(c, m, "canceled")
	})
}

func TestBusyConnectionInAutocommitModeWritesAgain(t *testing.T) {
	t.Parallel()
	const otherValue = "UPDATE stock SET n = n + 0"
	eachPooling(t, func(t *testing.T, s skipping) {
		query(t, s.direct, createNotes)
		c := s.connect(credentials())
		s.timeOutPaused(c, addStock)
		expectRefused(t, c, otherValue, "canceled")
		query(t, c, otherValue)
		query(t, c, addNote)
		mustSucceed(t, c.Close())

		java := credentials()
		java.Login.CltIntName = "Microsoft JDBC Driver 12.8"
		c = s.connect(java)
		s.timeOutPaused(c, addStock)
		query(t, c, otherValue)
		s.timeOutPaused(c, addStock)
		for range 3 {
			expectRefused(t, c, addNote, "canceled")
		}
		sendBatch(t, c, addNote)
		expectIncomplete(t, c, "canceled") // so that the pool replaces the connection
		s.expectStored(0)
	})
}

// From TDS 7.2, a request shows no transaction before the first statement of an implicit one.
func TestFirstWriteOfAnImplicitTransactionIsNoAutocommitWrite(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		m := manualCommit{version: tds.V74, begin: "set implicit_transactions on"}
		c := m.connect(t, s.node)
		s.timeOutPaused(c, addStock)
		testwait.Pause(t.Context(), unserved.GiveUpAfter)
		query(t, c, readStock)
		s.checkEmptyCommit(c, m, "canceled")
	})
}

func TestWriteThatTimesOutOnTheServerAfterAPauseMarks(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		s.srv.SetPauses([]Pause{{Kind: PauseUser, Name: credentials().Login.UserName}})
		s.setIgnoresErrors(true)
		sendBatch(t, c, waitForever+" "+addStock)
		testwait.Pause(t.Context(), time.Second)
		s.srv.SetPauses(nil)
		testwait.Pause(t.Context(), time.Second)
		s.cancel(c)
		expectRefused(t, c, addStock, "canceled")
	})
}

func TestRefusedOptionsAreSetAndSucceed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		c, leave := s.connect(credentials()), s.occupy()
		s.withQueueTimeout(time.Millisecond, func() { query(t, c, "SET IMPLICIT_TRANSACTIONS ON") })
		leave()
		query(t, c, addStock)
		query(t, c, "ROLLBACK")
		s.expectStored(0)
	})
}

func TestMarkOfAReadOrOfLostStateSurvivesAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"SELECT 1", "SET DATEFIRST 3 SELECT 1"} {
		p := startProcesses(t, func(o *setup) { o.limit, o.transaction.ExtensionLimit = 1, time.Nanosecond })
		c := manualCommit{version: tds.V71, begin: "BEGIN TRANSACTION"}.connect(t, p.from)
		query(t, p.from.connect(credentials()), beginOnServer)
		p.from.timesOutInQueue(c, text, time.Millisecond)
		p.pass()
		p.from.expectMarks(1)
		query(t, c, text)
		p.from.expectMarks(0)
	}
}

func expectRefusal(t *testing.T, c *tdstest.Client, text string, want refusal.Cause) {
	t.Helper()
	if r, err := c.Query(text); err != nil || !slices.Equal(errorNumbers(r), []int32{int32(want)}) {
		t.Fatalf("%s: got %v, %v, want error %d", text, r.Errors(), err, want)
	}
}

func TestRefusedReadUnderXactAbortKeepsTheClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		c := s.reader(manualCommit{version: tds.V71, begin: "SET XACT_ABORT ON BEGIN TRANSACTION"})
		query(t, c, addStock)
		expectRefusal(t, c, "SELECT COUNT(*) FROM master..sysprocesses WHERE program_name = 'till'", refusal.SessionList)
		query(t, c, "COMMIT")
		s.expectStored(1)
	})
}
