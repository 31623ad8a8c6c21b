package session

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/testing/testnet"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// expectLostWrites compares the table and outcome of each lost write in the log.
func expectLostWrites(t *testing.T, log *logBuffer, want ...string) {
	t.Helper()
	testwait.Pause(t.Context(), time.Second)
	var got []string
	for _, line := range log.lines() {
		if strings.Contains(line, `msg="lost write"`) {
			got = append(got, logField(t, line, "table")+" "+logField(t, line, "outcome"))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the lost writes are %q, want %q:\n%s", got, want, strings.Join(log.lines(), "\n"))
	}
}

func TestSkippedWritesAreLoggedWithTheirTables(t *testing.T) {
	t.Parallel()
	eachPooling(t, func(t *testing.T, s skipping) {
		log := s.captureLog(0, 0)
		for _, text := range []string{readStock, addStock, "INSERT dbo.[Visits] VALUES ('secret')", "EXEC dbo.save_card 1", "CREATE TABLE #t (n int)"} {
			c := s.connect(credentials())
			s.timeOutPaused(c, text)
			_ = c.Close()
		}
		expectLostWrites(t, log, "stock skipped", "visits skipped", "save_card skipped")
	})
}

func distinctUpdates(n int) (texts []string) {
	for i := range n {
		texts = append(texts, addStock+strings.Repeat(" SELECT 1", i))
	}
	return texts
}

func TestUncommittedWritesAreLoggedIfTheNodeEndsThem(t *testing.T) {
	t.Parallel()
	terminate := func(s skipping, _ *tdstest.Client) { s.srv.TerminateAll(func(Info) bool { return true }) }
	for name, test := range map[string]struct {
		requests []string
		end      func(skipping, *tdstest.Client)
		want     []string
	}{
		"one write":       {[]string{addStock}, terminate, []string{"stock rolled_back"}},
		"two tables":      {[]string{readStock, addStock, "INSERT visits VALUES (1)", readStock}, terminate, []string{"stock,visits rolled_back"}},
		"long batch":      {[]string{addStock + strings.Repeat(" SELECT 1", 500) + " INSERT visits VALUES (1)"}, terminate, []string{"stock,visits rolled_back"}},
		"many statements": {append(distinctUpdates(20), "INSERT visits VALUES (1)"), terminate, []string{"stock,visits rolled_back"}},
		"too long":        {[]string{addStock + strings.Repeat(" ", 40_000) + " INSERT visits VALUES (1)"}, terminate, []string{"stock,... rolled_back"}},
		"only a lock":     {[]string{lockStock}, terminate, nil},
		"client leaves":   {[]string{addStock}, func(_ skipping, c *tdstest.Client) { _ = c.Close() }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			eachManualCommit(t, func(t *testing.T, m manualCommit) {
				testnet.Virtual(t, func(t *testing.T) {
					s := startSkipping(t)
					query(t, s.direct, "CREATE TABLE visits (n int)")
					query(t, s.direct, "CREATE TABLE committed (n int)")
					log, c := s.captureLog(0, 0), m.connect(t, s.node)
					query(t, c, "INSERT committed VALUES (1)")
					m.end(t, c, tds.TMCommit)
					for _, text := range test.requests {
						query(t, c, text)
					}
					testwait.Pause(t.Context(), time.Minute)
					test.end(s, c)
					expectLostWrites(t, log, test.want...)
				})
			})
		})
	}
}

func TestWaitingWriteOfAClientThatLeavesIsLogged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		s := startSkipping(t)
		log, reader, writer := s.captureLog(0, 0), s.connect(credentials()), s.connect(credentials())
		late, lateWrite := s.connect(credentials()), strings.Repeat("SELECT 1 ", 100)+addStock
		defer s.occupy()()
		for text, c := range map[string]*tdstest.Client{readStock: reader, addStock: writer, lateWrite: late} {
			s.enqueue(c, text, time.Millisecond)
			_ = c.Close()
			testwait.Pause(t.Context(), time.Second)
		}
		expectLostWrites(t, log, "stock skipped", "stock skipped")
	})
}
