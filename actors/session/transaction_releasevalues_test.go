package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

func TestOneRequestSavesAndReleasesAReader(t *testing.T) {
	t.Parallel()
	eachManualCommit(t, virtualWith(func(t *testing.T, m manualCommit) {
		n, srv, _ := startPrepared(t, 2)
		direct := connectDirectly(t, srv)
		query(t, direct, createStock)
		query(t, direct, "CREATE PROCEDURE report AS SET NOCOUNT ON SELECT n INTO #page FROM stock SELECT n FROM #page")
		pause(time.Second) // a newer procedure could not be confirmed
		c, others := m.connect(t, n), []*tdstest.Client{n.connect(credentials()), n.connect(credentials())}
		query(t, c, "INSERT stock VALUES (4)")
		m.end(t, c, tds.TMCommit)
		ownRequests := func() [3]int {
			return [3]int{n.trips.get(roundtrip.Release.String()), n.trips.get(roundtrip.SaveValues.String()), n.trips.get(roundtrip.Probe.String())}
		}
		var before [3]int
		// The node reads the code, and learns that the client pauses after reads.
		for _, text := range []string{"EXEC report", "SELECT n FROM stock", "SELECT n FROM stock", "SELECT n FROM stock", "EXEC report"} {
			before = ownRequests()
			query(t, c, text)
			pause(2 * time.Second)
		}
		before[0]++
		if got := ownRequests(); got != before {
			t.Errorf("releases, saves and probes are %v, want %v", got, before)
		}
		for _, other := range others { // they take both connections
			query(t, other, "BEGIN TRAN SAVE TRAN held CREATE TABLE #held (n int)")
		}
		for _, other := range others {
			query(t, other, "ROLLBACK")
		}
		expectTrue(t, c, "@@ROWCOUNT = 4 AND SCOPE_IDENTITY() = 4 AND @@TRANCOUNT = 1")
	}))
}
