package node_test

import (
	"database/sql"
	"path/filepath"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func wantIncompleteMove(t *testing.T, console *sql.Conn, command, words string) {
	t.Helper()
	_, err := nodetest.QueryRows(t.Context(), console, command)
	if err == nil || !strings.Contains(err.Error(), "the move is incomplete") || !strings.Contains(err.Error(), words) {
		t.Fatalf("%s: got %v, want %q", command, err, words)
	}
}

func TestMoveToDefaultBucketNeedsConfirmation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := startWithConsole(t, configs.PoolingTransaction, func(c *configs.Config) {
		c.DefaultBucket = "new"
		c.Limits.StateDir = dir
	})
	client := w.client("app1")
	op := w.Console(t, configs.RoleAdmin)
	nodetest.Rows(t, op, "PAUSE DATABASE app1, app2")
	w.ReloadWith(t, w.config([]string{"app2"}, []string{"app3"}))
	wantIncompleteMove(t, op, "RESUME DATABASE app1, app2", "CONFIRM REMOVALS")
	wantOutcomes(t, nodetest.Rows(t, op, "SHOW OUTCOMES"), "app1 false true, app2 true false")
	nodetest.Rows(t, op, "FLEET CONFIRM REMOVAL app1")
	nodetest.Rows(t, op, "RESUME DATABASE app1")
	wantServer(t, client, "NEW")
}

func TestMoveInDirectoryOfUsers(t *testing.T) {
	t.Parallel()
	for _, fallback := range []string{"", "old", "new"} {
		t.Run("default="+fallback, func(t *testing.T) {
			t.Parallel()
			var buckets []configs.Bucket
			for _, id := range []string{"old", "new"} {
				s := nodetest.Server(t, sandbox.Options{ServerName: id})
				runDirectly(t, s, "CREATE LOGIN web WITH PASSWORD = 'p'; CREATE LOGIN jobs WITH PASSWORD = 'p'")
				buckets = append(buckets, nodetest.Bucket(id, s, 5))
			}
			c := nodetest.ConsoleConfig(buckets...)
			c.Proxy.Pooling = configs.PoolingTransaction
			c.DefaultBucket = fallback
			c.Limits.StateDir = t.TempDir()
			c.Directory.Key = configs.DirectoryByUser
			c.Directory.File = filepath.Join(t.TempDir(), "users.csv")
			replaceDirectory(t, c, "web,old\njobs,old\n")
			n := nodetest.Start(t, c)
			remap := func(text string) {
				replaceDirectory(t, c, text)
				n.ReloadWith(t, c)
			}
			op := n.Console(t, configs.RoleAdmin)
			web := n.Conn(t, "app1", "user", "web", "password", "p")
			jobs := n.Open(t, "app1", "user", "jobs", "password", "p")
			nodetest.One[int](t, jobs, "SELECT 1")

			nodetest.Rows(t, op, "PAUSE DATABASE app1")
			remap("web,old\njobs,old\nsignup,new\n")
			nodetest.Rows(t, op, "RESUME DATABASE app1")

			nodetest.Rows(t, op, "PAUSE DATABASE app1")
			wantIncompleteMove(t, op, "RESUME DATABASE app1 TO new", "not new")
			remap("web,new\nsignup,new\n")
			wantIncompleteMove(t, op, "RESUME DATABASE app1", `"jobs"`)
			remap("web,new\njobs,old\nsignup,new\n")
			nodetest.MustClose(t, jobs)
			nodetest.Eventually(t, "jobs has left", func() bool { return len(n.Status().Sessions.LoginsOfPauses([]session.Pause{pauseApp1}, 2)[0]) == 1 })
			nodetest.Rows(t, op, "PAUSE DATABASE app1")
			wantIncompleteMove(t, op, "RESUME DATABASE app1", `"jobs"`)
			wantIncompleteMove(t, op, "RESUME DATABASE app1 TO new", `"jobs"`)

			remap("web,new\njobs,new\nsignup,new\n")
			if rows := nodetest.Rows(t, op, "RESUME DATABASE app1 TO new"); rows[0]["bucket"] != "new" {
				t.Error(rows)
			}
			if got := nodetest.One[string](t, web, "SELECT @@SERVERNAME"); got != "new" {
				t.Errorf("the client is on %s", got)
			}
		})
	}
}
