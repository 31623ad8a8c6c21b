package node_test

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// This test runs the command of "SluiceEmptyCommit" in docs/runbook.md, after more losses than the log repeats.
func TestRunbookListsEveryLostWrite(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the command needs bash")
	}
	const programs = 60
	s := nodetest.Server(t, sandbox.Options{})
	nodetest.One[int](t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE TABLE visits (id int) SELECT 1")
	c := procedureConfig(s, configs.PoolingTransaction, programs+5)
	c.Log.Level = "info"
	n := nodetest.Start(t, c)
	var edits []*sql.Tx
	for i := range programs {
		tx := nodetest.Begin(t, n.Conn(t, "app1", "workstation id", fmt.Sprint("DESK", i)))
		edits = append(edits, tx)
	}
	nodetest.One[int](t, edits[0], "INSERT visits VALUES (1) SELECT 1")
	for i, tx := range edits[1:] { // the emulator has one writer for each table
		nodetest.One[int](t, tx, fmt.Sprintf("IF %d < 0 DELETE visits SELECT 1", i))
	}
	s.KillAll()
	for _, tx := range edits {
		if tx.Commit() == nil {
			t.Fatal("a commit has succeeded without its server")
		}
	}

	runbook, err := os.ReadFile("../../../docs/runbook.md")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^journalctl .*lost write.*$`).Find(runbook)
	nodetest.Eventually(t, "the command names every computer", func() bool {
		list := exec.Command("bash", "-c", "journalctl() { cat; }; "+string(command))
		list.Stdin = strings.NewReader(n.Log.String())
		out, _ := list.Output() // grep fails while there is no line
		for i := range programs {
			if !strings.Contains(string(out), fmt.Sprintf("host=DESK%d user=%s table=visits ", i, nodetest.User)) {
				return false
			}
		}
		return true
	})
}

func TestWriteThatTimesOutOnTheServerIsLogged(t *testing.T) {
	t.Parallel()
	for _, pooling := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
		t.Run(string(pooling), nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			mustExec(t, nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1")), "CREATE TABLE visits (id int)")
			n := nodetest.Start(t, procedureConfig(s, pooling, 3))
			for host, request := range map[string]string{"WRITER": "INSERT visits VALUES (1)", "READER": "SELECT id FROM visits"} {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				_, err := n.Conn(t, "app1", "workstation id", host).ExecContext(ctx, "WAITFOR DELAY '00:01' "+request)
				cancel()
				if err == nil {
					t.Fatal("the request has not timed out")
				}
			}
			lines := regexp.MustCompile(`lost write.*`).FindAllString(n.Log.String(), -1)
			if len(lines) != 1 || !strings.Contains(lines[0], "host=WRITER user="+nodetest.User+" table=visits outcome=unknown") {
				t.Errorf("logged %q", lines)
			}
		}))
	}
}
