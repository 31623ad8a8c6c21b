package session

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// endStall makes the node resume from a stall.
func (s skipping) endStall() {
	s.srv.stalls.Tick(time.Now().Add(-time.Minute))
	s.srv.stalls.Tick(time.Now())
	s.srv.stalls.Stop()
}

// streamedPadding makes a batch too long to be buffered.
var streamedPadding = strings.Repeat(" ", 40<<10)

func TestWriteThatTimesOutAtTheServerAfterAStallMarksNothing(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		query(t, c, addStock)
		for _, padding := range []string{"", streamedPadding} {
			s.endStall()
			sendBatch(t, c, "WAITFOR DELAY '01:00:00' "+addStock+padding)
			testwait.Pause(t.Context(), 3*time.Second)
			s.cancel(c)
			s.expectMarks(0)
		}
		m.end(t, c, tds.TMCommit)
		s.expectStored(1)
	})
}

func TestLongWriteThatIsCanceledInAStallMarks(t *testing.T) {
	t.Parallel()
	eachPoolingAndVersion(t, func(t *testing.T, s skipping, m manualCommit) {
		c := m.connect(t, s.node)
		query(t, c, addStock)
		s.timeOutInStall(c, addStock+streamedPadding)
		s.expectMarks(1)
		m.end(t, c, tds.TMRollback)
		s.expectNextTransaction(c, m)
	})
}

func TestLongWriteThatIsGivenUpInAStallMarks(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		s := startSkipping(t)
		s.setIgnoresErrors(true)
		c := m.connect(t, s.node)
		query(t, c, addStock)
		s.endStall()
		const size = 4096
		body := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: c.Transaction}, Text: addStock + streamedPadding}.Append(nil, m.version)
		packets := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, size, body)
		if _, err := c.Conn().Write(packets[:(len(packets)-1)/size*size]); err != nil {
			t.Fatal(err)
		}
		s.cancel(c)
		s.expectMarks(1)
	}))
}
