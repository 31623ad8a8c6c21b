package session

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

// closeFormerServer declares that every connection that the node's clients hold leads to a former server.
func (n *node) closeFormerServer() {
	testwait.Pause(n.t.Context(), time.Millisecond)
	r := *n.srv.Routing.Load()
	b := *r.Buckets["b1"]
	b.Places = new(backend.Places) // it has recorded no connection, so it judges them by their age
	b.Places.Change(&backend.Target{Address: "192.0.2.1:1433"}, time.Now())
	r.Buckets = maps.Clone(r.Buckets)
	r.Buckets["b1"] = &b
	n.srv.Routing.Store(&r)
	testwait.Pause(n.t.Context(), time.Millisecond)
}

func TestFormerServerOnlyFinishesTransactions(t *testing.T) {
	t.Parallel()
	const write = "INSERT k VALUES (1)"
	for name, tc := range map[string]struct{ before, after []string }{
		"no transaction":        {},
		"open transaction":      {[]string{"BEGIN TRAN", write}, []string{write, "BEGIN TRAN", "COMMIT", write, "COMMIT"}},
		"implicit":              {[]string{"SET IMPLICIT_TRANSACTIONS ON", write}, []string{write, "IF @@TRANCOUNT > 0 COMMIT TRAN"}},
		"chained":               {[]string{"BEGIN TRAN", write}, []string{write, "IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION"}},
		"chained after a write": {[]string{"BEGIN TRAN", write}, []string{write + " COMMIT BEGIN TRAN"}},
		"chained with a read":   {[]string{"BEGIN TRAN", write}, []string{write, "COMMIT BEGIN TRAN SELECT n FROM k"}},
		"chained by a rollback": {[]string{"BEGIN TRAN", "DELETE k"}, []string{"ROLLBACK BEGIN TRAN DELETE k"}},
		"chained implicitly":    {[]string{"SET IMPLICIT_TRANSACTIONS ON", write}, []string{"COMMIT DELETE k"}},
		"chained at an inner level": {
			[]string{"BEGIN TRAN", write, "BEGIN TRAN"},
			[]string{write + " COMMIT BEGIN TRAN", "COMMIT BEGIN TRAN", write, "COMMIT", write, "COMMIT"},
		},
		"nested in an implicit one": {[]string{"SET IMPLICIT_TRANSACTIONS ON", write, "BEGIN TRAN"}, []string{"COMMIT " + write, write, "COMMIT"}},
		"savepoint":                 {[]string{"BEGIN TRAN", write}, []string{"BEGIN TRAN SAVE TRAN s DELETE k ROLLBACK TRAN s COMMIT", write, "COMMIT"}},
	} {
		t.Run(name, func(t *testing.T) {
			bothPoolings(t, virtualWith(func(t *testing.T, pooled bool) {
				n, direct := startLegacy(t, pooled, Timeouts{})
				c := n.connect71()
				runSteps(t, c, "CREATE TABLE #cart (n int)")
				runSteps(t, c, tc.before...)
				n.closeFormerServer()
				runSteps(t, c, tc.after...)
				if err := c.Batch(write, 0); err != nil {
					t.Fatal(err)
				}
				expectFatalError(t, c, refusal.Moved)
				want := strings.Count(strings.Join(slices.Concat(tc.before, tc.after), "\n"), write)
				if r := query(t, direct, "SELECT n FROM k"); r.Rows != want {
					t.Errorf("the server has %d rows, want %d", r.Rows, want)
				}
			}))
		})
	}
}

func TestUnpinnedClientOutlivesItsFormerServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, _ := startLegacy(t, true, Timeouts{})
		c := n.connect71()
		runSteps(t, c, "BEGIN TRAN", "INSERT k VALUES (1)")
		n.closeFormerServer()
		runSteps(t, c, "INSERT k VALUES (2)", "COMMIT", "CREATE TABLE #cart (n int)", "INSERT #cart VALUES (3)")
	})
}

func TestClientReadsItsLastErrorBeforeItLeavesAFormerServer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n, _ := startLegacy(t, true, Timeouts{})
		c := n.connect71()
		runSteps(t, c, readsOnServer, "BEGIN TRAN", "INSERT k VALUES (1)")
		n.closeFormerServer()
		expectServerError(t, c, "COMMIT SELECT 1 / 0", 8134)
		expectTrue(t, c, "@@ERROR = 8134")
		runSteps(t, c, "INSERT k VALUES (2)")
	})
}
