package node_test

import "testing"

func TestScratchTablesOutdateNoNode(t *testing.T) {
	t.Parallel()
	f, _ := codeFleet(t)
	var seen []func() bool
	for i, n := range f.Nodes {
		awaitAnalysisOfP(t, n, "")
		seen = append(seen, changesSeen(n))
		seen[i]()
	}
	for _, app := range []string{"migrate", "pooled"} {
		executeAll(t, f.Nodes[0].Conn(t, "app1", "app name", app),
			"CREATE TABLE scratch (id int PRIMARY KEY, done bit DEFAULT 0)", "CREATE INDEX i ON scratch (done)",
			"BEGIN TRAN", "DROP TABLE scratch", "COMMIT")
		for i := range seen {
			if seen[i]() {
				t.Errorf("%s: node %d has recorded a change", app, i)
			}
		}
	}
}
