package session

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A client's own reset keeps its isolation level only if the server's resets do: true for SQL
// Server, but not for Azure SQL Database. The server is asked once.
func TestOwnResetTreatsTheLevelLikeTheServer(t *testing.T) {
	t.Parallel()
	const set = "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"
	for afterReset, kept := range map[string]bool{"4": true, "2": false} {
		srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, _ tds.Message, text string) error {
			if text == statement.ReadBack {
				return c.Reply(textResponse("0|2147483647|-1|7|mdy|" + afterReset + "|us_english|db")(c))
			}
			return c.Reply(tds.Done{}.Append(nil, c.Version))
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		for range 2 {
			c := n.connect(credentials())
			query(t, c, set)
			for _, text := range []string{set, "SELECT 1"} { // the first batch sets the level again, so only the second shows the reset's effect
				if err := c.Batch(text, tds.StatusReset); err != nil {
					t.Fatal(err)
				}
				readDoneStatuses(t, c, 1)
			}
			query(t, n.connect(credentials()), "SELECT 2")
			query(t, c, "SELECT 3")
			got := batches(t, srv, tds.V74)
			if restored := strings.Contains(got[len(got)-2], "SERIALIZABLE"); restored != kept {
				t.Errorf("level kept %v: the server got %.50q", kept, got)
			}
		}
		others := func(text string) bool { return text != statement.ReadBack }
		if asked := len(slices.DeleteFunc(batches(t, srv, tds.V74), others)); asked != 1 {
			t.Errorf("level kept %v: read back %d times", kept, asked)
		}
	}
}
