package node_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// alterList stands for a deployment between two requests.
const alterList = "ALTER PROCEDURE list AS SELECT n + 1 FROM stock"

// adviceCases are programs that have neither written nor locked, with the obstacle that the console must show.
var adviceCases = map[string]struct {
	obstacle readonly.Obstacle
	requests []string
}{
	"write":             {readonly.Writes, []string{implicitOn, "IF 1 = 0 DELETE stock SELECT n FROM stock"}},
	"write in code":     {readonly.Writes, []string{implicitOn, "EXEC maybe 1"}},
	"hint":              {readonly.LockHint, []string{"BEGIN TRAN", "IF 1 = 0 SELECT n FROM stock WITH (UPDLOCK)"}},
	"sp_who":            {readonly.OtherStatement, []string{"BEGIN TRAN", "EXEC sp_who 'active'"}},
	"commit":            {readonly.ControlsTransaction, []string{"BEGIN TRAN", "IF 1 = 0 COMMIT"}},
	"built SQL":         {readonly.DynamicSQL, []string{"BEGIN TRAN", "EXEC built 1"}},
	"unresolved call":   {readonly.UnreadableCode, []string{"BEGIN TRAN", "EXEC calls_list"}},
	"deployment":        {readonly.CodeUnconfirmed, []string{"BEGIN TRAN", "EXEC list", alterList}},
	"later @@SPID":      {readonly.SessionID, []string{"BEGIN TRAN", "IF 1 = 0 DELETE stock SELECT @@SPID"}},
	"savepoint in code": {readonly.Nested, []string{"BEGIN TRAN", "EXEC may_save"}},
	"named begin":       {readonly.Nested, []string{implicitOn, readsStock + " EXEC may_begin"}},
	"@@SPID in a value": {readonly.MentionsState, []string{"BEGIN TRAN", "EXEC filtered '1 -- @@SPID'"}},
	"with the option":   {readonly.NotAnalyzed, []string{implicitOn + " " + readsStock + " EXEC maybe 1"}},
	"unusual name":      {readonly.NotAnalyzed, []string{"BEGIN TRAN", "IF 1 = 0 SELECT n FROM [a\tb]"}},
	"pin":               {readonly.Pinned, []string{"CREATE TABLE #t (n int)" + nodetest.KeepingPin, "BEGIN TRAN", "EXEC maybe 1"}},
}

// An operator reads the console, and turns inspection on. That frees the connection exactly if it was recommended.
func TestInspectionHelpsWhereTheConsoleSaysSo(t *testing.T) {
	t.Parallel()
	for name, test := range adviceCases {
		t.Run(name, nodetest.Virtual(func(t *testing.T) {
			s := nodetest.Server(t, sandbox.Options{})
			direct := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
			executeAll(t, direct, habitObjects...)
			executeAll(t, direct, inspectedObjects...)
			executeAll(t, direct, "CREATE PROCEDURE may_save AS IF 1 = 0 BEGIN DELETE stock SAVE TRAN s END")
			executeAll(t, direct, "CREATE PROCEDURE calls_list AS EXEC ('EXEC list')")
			s.BackdateProcedures(time.Hour)
			n := habitRig{Node: nodetest.Start(t, inspectingConfig(s, 2, false))}
			n.config = func(queueTimeout time.Duration) *configs.Config {
				c := inspectingConfig(s, 2, true)
				c.Proxy.QueueTimeout = queueTimeout
				return c
			}
			client, other, console := n.Conn(t, "app1"), n.Conn(t, "app1"), n.Console(t, configs.RoleStats)
			for _, text := range test.requests {
				if text == alterList {
					executeAll(t, other, text)
				} else {
					executeAll(t, client, text)
				}
			}
			nodetest.Eventually(t, "SHOW CLIENTS says that "+test.obstacle.String(), func() bool {
				return strings.Contains(allCells(nodetest.Rows(t, console, "SHOW CLIENTS")), test.obstacle.String()+"\n")
			})
			helps := test.obstacle.Inspectable()
			nodetest.Eventually(t, "SHOW POOLING recommends inspection only if it helps", func() bool {
				return strings.Contains(allCells(nodetest.Rows(t, console, "SHOW POOLING")), remedy.Inspect) == helps
			})
			n.ReloadWith(t, n.config(time.Minute))
			n.expectSharing(t, other, helps)
		}))
	}
}

func allCells(rows []map[string]string) string {
	var text strings.Builder
	for _, row := range rows {
		for _, cell := range row {
			text.WriteString(cell + "\n")
		}
	}
	return text.String()
}

func TestManualMarksTheReasonsThatInspectionEnds(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/reference/idle-transactions.md")
	if err != nil {
		t.Fatal(err)
	}
	tested := map[readonly.Obstacle]bool{}
	for _, test := range adviceCases {
		tested[test.obstacle] = true
	}
	for o := readonly.Writes; o <= readonly.MentionsState; o++ {
		_, row, listed := strings.Cut(string(page), "`"+o.String()+"`")
		marked := o.Inspectable() && o != readonly.ControlsTransaction // it shares its row with Nested
		if !listed || strings.HasPrefix(row, ` \*`) != marked {
			t.Errorf("the manual must list %q; with a mark: %t", o, marked)
		}
		if o.Inspectable() && !tested[o] {
			t.Errorf("no case shows that inspection ends %q", o)
		}
	}
}
