package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

var autocommit71 = manualCommit{version: tds.V71, begin: "SELECT 1"}

func TestOptionsOfASkippedBatchTakeEffect(t *testing.T) {
	t.Parallel()
	const options = "SET DATEFIRST 3 SET ROWCOUNT 1 "
	for name, tc := range map[string]struct {
		before string
		skip   func(skipping, *tdstest.Client)
	}{
		"timeout":  {"SELECT 1", func(s skipping, c *tdstest.Client) { s.timeOut(c, options+readStock+" SET ROWCOUNT 0") }},
		"refusal":  {"SELECT 1", func(s skipping, c *tdstest.Client) { s.refuse(c, options+addStock+" SET ROWCOUNT 0") }},
		"pinned":   {"CREATE TABLE #t (n int)", func(s skipping, c *tdstest.Client) { s.timeOutPaused(c, options+readStock+" SET ROWCOUNT 0") }},
		"lone SET": {"SET ROWCOUNT 1", func(s skipping, c *tdstest.Client) { s.timeOut(c, "SET DATEFIRST 3 SET ROWCOUNT 0") }},
		"reset": {"SET ROWCOUNT 1", func(s skipping, c *tdstest.Client) {
			s.timeOutInPause(c, func() error { return c.Batch("SET DATEFIRST 3 "+readStock, tds.StatusReset) })
		}},
		"at the server": {"SELECT 1", func(s skipping, c *tdstest.Client) {
			s.timeOutAtServer(c, "SET ROWCOUNT 1"+waitForever+" SET ROWCOUNT 0 SET DATEFIRST 3 "+readStock)
		}},
	} {
		for _, version := range []tds.Version{tds.V71, tds.V74} {
			t.Run(name+", "+version.String(), virtual(func(t *testing.T) {
				s := startSkipping(t)
				c := manualCommit{version: version, begin: tc.before}.connect(t, s.node)
				tc.skip(s, c)
				testwait.Pause(t.Context(), unserved.GiveUpAfter)
				if rows := query(t, c, "SELECT @@DATEFIRST WHERE @@DATEFIRST = 3 UNION ALL SELECT 0").Rows; rows != 2 {
					t.Errorf("got %d rows, want 2", rows)
				}
				query(t, c, addStock)
				s.expectStored(1)
			}))
		}
	}
}

func TestXactAbortOfASkippedBatchEndsItsTransaction(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		c := s.reader(manualCommit{version: tds.V74})
		s.timeOut(c, "SET XACT_ABORT ON "+addStock)
		expectTrue(t, c, "@@TRANCOUNT = 0 AND @@OPTIONS & 16384 > 0")
		expectRefused(t, c, "DELETE stock", "canceled")
		testwait.Pause(t.Context(), unserved.GiveUpAfter)
		expectRefused(t, c, "CREATE TABLE notes (n int)", "canceled")
		testwait.Pause(t.Context(), unserved.GiveUpAfter)
		query(t, c, readStock)
		query(t, c, addStock)
		s.expectStored(1)
	})
}

func TestProgramThatPollsRecoversFromASkippedRead(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := autocommit71.connect(t, s.node)
		poll := func(times int) {
			for range times {
				testwait.Pause(t.Context(), unserved.GiveUpAfter/4)
				query(t, c, "SELECT 2")
			}
		}
		s.timeOutPaused(c, readStock)
		for range 2 {
			poll(3)
			expectRefused(t, c, addStock, "canceled")
		}
		poll(4)
		query(t, c, addStock)
		s.expectStored(1)
	})
}

func TestIdentityOfASkippedInsertAndTheNextSaveAreRefused(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := autocommit71.connect(t, s.node)
		query(t, c, "CREATE TABLE orders (id int IDENTITY, n int)")
		query(t, c, "INSERT orders VALUES (1)")
		s.timeOutPaused(c, "INSERT orders VALUES (2)")
		expectRefused(t, c, "SELECT @@IDENTITY", "canceled")
		testwait.Pause(t.Context(), time.Minute)
		query(t, c, readStock)
		expectRefused(t, c, addStock, "canceled")
		testwait.Pause(t.Context(), unserved.GiveUpAfter)
		query(t, c, readStock)
		query(t, c, addStock)
		s.expectStored(1)
	})
}

func TestSecondSaveAfterLostStateClosesTheConnection(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		c := autocommit71.connect(t, s.node)
		s.timeOutPaused(c, "USE master")
		for range 5 {
			expectRefused(t, c, addStock, "session state")
		}
		s.pause(c)
		sendBatch(t, c, addStock)
		expectIncomplete(t, c, "session state")
		s.expectStored(0)
	})
}

func TestWriteWaitsForTheLookupOfASkippedCall(t *testing.T) {
	t.Parallel()
	for body, lost := range map[string]bool{"EXEC sp_set_session_context N'clerk', @clerk": true, addStock: false} {
		for mode, m := range pausable {
			t.Run(mode+", "+body, virtual(func(t *testing.T) {
				s := startSkipping(t)
				query(t, s.direct, "CREATE PROCEDURE sign_on @clerk int AS "+body)
				testwait.Pause(t.Context(), 50*time.Millisecond) // as in startSkipping
				c := m.connect(t, s.node)
				s.timeOutPaused(c, "EXEC sign_on 2")
				m.end(t, c, tds.TMRollback)
				if lost {
					expectRefused(t, c, addStock, "session state")
					m.end(t, c, tds.TMRollback)
					query(t, c, "EXEC sign_on 2")
				}
				s.expectNextTransaction(c, m)
			}))
		}
	}
}
