package node_test

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
)

// wantOutcomes compares the columns name, ok and paused of a list's rows.
func wantOutcomes[Row ~map[string]string](t *testing.T, rows []Row, want string) {
	t.Helper()
	var got []string
	for _, r := range rows {
		got = append(got, fmt.Sprint(r["name"], " ", r["ok"], " ", r["paused"]))
	}
	if strings.Join(got, ", ") != want {
		t.Fatalf("got %v, want %s", rows, want)
	}
}

func TestSlowTenantDoesNotKeepTheOthersPaused(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingTransaction, nil)
	moving, slow, op := w.client("app1"), w.client("app2"), w.Console(t, configs.RoleOperator)
	run(t, slow, "CREATE TABLE t (n int)")
	run(t, slow, "BEGIN TRAN INSERT t VALUES (1)")
	w.await(pauseApp1, 0, 0)

	const pause, outcomes = "PAUSE DATABASE app1, [app2], 'x, y]' 0 FORCE", "app1 true true, app2 false true, x, y] true true"
	if _, err := nodetest.QueryRows(t.Context(), op, pause); nodetest.SQLError(err) != int32(refusal.BadCommand) || !strings.Contains(err.Error(), `1 of 3 names, and 3 are paused now. Failed: "app2"`) {
		t.Fatal(err)
	}
	wantOutcomes(t, nodetest.Rows(t, op, "SHOW OUTCOMES"), outcomes)

	raw := w.dial()
	l := login("sluice")
	l.UserName, l.Password = configs.RoleOperator, nodetest.Password
	if r, err := raw.SendLogin(l); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	if r, err := raw.Query(pause); err != nil || r.Err() == nil || r.Rows != 3 {
		t.Fatalf("%d rows, %v, %v", r.Rows, r.Err(), err)
	}

	web, err := adminclient.New(adminclient.Options{Address: w.Addr("health").String(), User: configs.RoleOperator, Password: nodetest.Password})
	if err != nil {
		t.Fatal(err)
	}
	tables, err := web.Console(t.Context(), pause)
	wantOutcomes(t, status.Rows(tables...), outcomes)
	if err == nil {
		t.Error("success over HTTP")
	}

	sendBatch(t, moving, whichServer, 0)
	w.await(pauseApp1, 0, 1)
	w.move()
	tables, err = web.Console(t.Context(), "RESUME DATABASE app1, app2 TO new")
	wantOutcomes(t, status.Rows(tables...), "app1 true false, app2 false true")
	if err == nil {
		t.Error("success over HTTP")
	}
	wantResponseFrom(t, moving, "NEW")

	done := make(chan error, 1)
	go func() {
		_, err := web.Console(t.Context(), "PAUSE DATABASE app2, app3 600")
		done <- err
	}()
	nodetest.Eventually(t, "the command waits", func() bool { return len(w.Status().Pauses.List()) == 3 })
	run(t, slow, "COMMIT")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	wantOutcomes(t, nodetest.Rows(t, op, "RESUME DATABASE app2,app3, APP2"), "app2 true false, app3 true false")
}

// The manual prescribes Exec for go-mssqldb, which then reads the rows that follow the error.
func TestGoClientGetsTheOutcomesOfALongList(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingTransaction, nil)
	slow, op := w.client("app1"), w.Console(t, configs.RoleOperator)
	run(t, slow, "CREATE TABLE t (n int)")
	run(t, slow, "BEGIN TRAN INSERT t VALUES (1)")
	if _, err := op.ExecContext(t.Context(), "PAUSE DATABASE app1, a, b, c, d 0 FORCE"); nodetest.SQLError(err) != int32(refusal.BadCommand) {
		t.Fatal(err)
	}
	wantOutcomes(t, nodetest.Rows(t, op, "SHOW OUTCOMES"), "app1 false true, a true true, b true true, c true true, d true true")
}

// A client that has entered a second database delays the pauses of both.
func TestListCountsAClientForEachOfItsDatabases(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingTransaction, nil)
	c := w.client("app1")
	run(t, c, "USE app2")
	run(t, c, "CREATE TABLE t (n int)")
	run(t, c, "BEGIN TRAN INSERT t VALUES (1)")
	w.command("PAUSE DATABASE app1, app2, app3 0", `failed for 2 of 3 names.*Failed: "app1", "app2"\.`)
}

func TestMalformedListChangesNothing(t *testing.T) {
	t.Parallel()
	w := startWithConsole(t, configs.PoolingTransaction, nil)
	for _, list := range []string{"app1,", "app1, app2,", "app1,, app2", "app1, FORCE", "app1, app2 app3 5", "app1, ("} {
		w.command("PAUSE DATABASE "+list, "expected PAUSE DATABASE")
	}
	w.command("PAUSE DATABASE , app1", "not a number of seconds")
	w.command("PAUSE DATABASE app1, app2 app3", "not a number of seconds")
	w.command("PAUSE USER "+strings.Repeat("u, ", 256)+"u", "the limit is 256")
	w.command("SHOW OUTCOMES", "must follow")
	w.command("SHOW PAUSES", `^\[\] <nil>$`)
}

func TestResumeNoticesATransactionOnTheOldServer(t *testing.T) {
	t.Parallel()
	const resume = "RESUME DATABASE app1, app1 TO new"
	for name, tt := range map[string]struct {
		moves, commits bool
		command, want  string
		paused         int
	}{
		"list":     {true, false, resume, "may still write to its old server.*add FORCE", 2},
		"others":   {true, false, "RESUME DATABASE app1, app2", `failed for 1 of 2 names, and 1 are paused now. Failed: "app1"`, 1},
		"forced":   {true, false, resume + " FORCE", "<nil>$", 1},
		"one name": {true, false, "RESUME DATABASE app1 TO new", "resumed; warning: the tenant has moved.*<nil>$", 1},
		"no move":  {false, false, "RESUME DATABASE app1, app2 TO old", "<nil>$", 0},
		"pinned":   {true, true, resume, "<nil>$", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startWithConsole(t, configs.PoolingTransaction, nil)
			c := w.client("app1")
			run(t, c, "CREATE TABLE #t (n int)"+nodetest.KeepingPin)
			run(t, c, "BEGIN TRAN INSERT #t VALUES (1)")
			w.command("PAUSE DATABASE app1, app2 0", `Failed: "app1"`)
			if tt.commits {
				run(t, c, "COMMIT")
			}
			if tt.moves {
				w.move()
			}
			w.command(tt.command, tt.want)
			if got := w.Status().Pauses.List(); len(got) != tt.paused {
				t.Errorf("paused: %v", got)
			}
		})
	}
}
