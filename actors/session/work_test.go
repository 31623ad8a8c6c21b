package session

import (
	"testing"

	"sluice.internal/sluice.git/observation/workload"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// In both pooling modes, the statement table lists batches, calls with SQL text and prepared
// statements by their normalized text.
func TestStatementsAreCounted(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*setup){"session pooling": nil, "transaction pooling": transactionPooled(2)} {
		t.Run(name, func(t *testing.T) {
			srv := startSandbox(t, sandbox.Options{Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
			n := startNode(t, srv.Addr().String(), change)
			c := n.connect(credentials())
			// A response is counted shortly after the client has received it. In session pooling, a
			// request that arrives sooner counts as part of the same call.
			counted := func() {
				eventually(t, "the response is counted", func() bool {
					running := false
					n.srv.Work(func(d Doing) { running = running || d.Running })
					return !running
				})
			}
			for _, text := range []string{"SELECT 1 AS one UNION ALL SELECT 2", "SELECT 4711 AS one UNION ALL SELECT 3"} {
				query(t, c, text)
				counted()
			}
			rpc(t, c, tds.ProcExecuteSQL, textParam(nil, "", "SELECT 'secret' AS text"))
			counted()
			h := rpc(t, c, tds.ProcPrepExec, intParam(prepareParams("@a int", "SELECT @a * 2 AS r"), 7))
			counted()
			for range 2 {
				rpc(t, c, tds.ProcExecute, intParam(intParam(nil, h), 7))
				counted()
			}
			want := map[string][2]uint64{ // expected numbers of calls and rows
				"SELECT ? AS one UNION ALL SELECT ?": {2, 4}, "SELECT ? AS text": {1, 1}, "SELECT @a * ? AS r": {3, 3},
			}
			top, _ := n.srv.Metrics.Statements.Top("b1", func(yield func(workload.Live)) {
				n.srv.Work(func(d Doing) {
					if d.Shape != nil {
						yield(d.Live)
					}
				})
			})
			for _, r := range top {
				if got := [2]uint64{r.Calls, r.Rows}; got != want[r.Text] || r.Served <= 0 || r.Who[0].User != "u" || r.Errors > 0 {
					t.Errorf("%q: calls and rows %v, want %v; %+v", r.Text, got, want[r.Text], r)
				}
				delete(want, r.Text)
			}
			if len(want) > 0 {
				t.Errorf("not there: %v", want)
			}
		})
	}
}
