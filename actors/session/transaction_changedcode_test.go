package session

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/internal/testing/testwait"
)

const (
	plainStep   = " PROCEDURE dbo.step AS SELECT 1"
	contextStep = " PROCEDURE dbo.step AS SET CONTEXT_INFO 0x04"
	hasContext  = "SUBSTRING(CONTEXT_INFO(), 1, 1) = 0x04"
)

// withoutRoutineChecks leaves only a node's own observations to reveal changed code.
func withoutRoutineChecks(o *setup) {
	o.transaction.StoredCode = &storedcode.Library{Budget: func() float64 { return 0 }}
}

func TestCodeThatIsChangedAndCalledLosesNoState(t *testing.T) {
	t.Parallel()
	const call, caller = "EXEC dbo.step", "EXEC dbo.caller"
	for name, c := range map[string]struct {
		first    string
		requests []string
		pinned   bool
	}{
		"request":           {plainStep, []string{"EXEC ('ALTER" + contextStep + "') " + call}, false},
		"request, restored": {plainStep, []string{"EXEC ('ALTER" + contextStep + "') " + caller + " EXEC ('ALTER" + plainStep + "')"}, false},
		"transaction":       {plainStep, []string{"BEGIN TRAN", "ALTER" + contextStep, caller, "COMMIT"}, false},
		"other change":      {contextStep, []string{"BEGIN TRAN", "ALTER PROCEDURE dbo.other AS RETURN", caller, "DROP PROCEDURE dbo.other", "COMMIT"}, false},
		"restored":          {plainStep, []string{"BEGIN TRAN", "ALTER" + contextStep, caller, "ALTER" + plainStep, "COMMIT"}, true},
		"changed later":     {contextStep, []string{"BEGIN TRAN", "ALTER PROCEDURE dbo.other AS RETURN", call, "ALTER" + plainStep, "COMMIT"}, true},
		"rolled back":       {plainStep, []string{"BEGIN TRAN", "ALTER" + contextStep, call, "ROLLBACK"}, true},
		"savepoint":         {plainStep, []string{"BEGIN TRAN", "SAVE TRAN s", "ALTER" + contextStep, call, "ROLLBACK TRAN s", "COMMIT"}, true},
		"dropped trigger": {plainStep, []string{
			"BEGIN TRAN", "CREATE TRIGGER g ON t AFTER INSERT AS SET CONTEXT_INFO 0x04", "INSERT t VALUES (1)", "DROP TRIGGER g", "COMMIT",
		}, true},
		"dropped table": {plainStep, []string{"BEGIN TRAN", "ALTER PROCEDURE dbo.other AS RETURN", "INSERT audited VALUES (1)", "DROP TABLE audited", "COMMIT"}, true},
		"renamed table": {plainStep, []string{
			"BEGIN TRAN", "ALTER PROCEDURE dbo.other AS RETURN", "INSERT audited VALUES (1)", "EXEC sp_rename 'audited', 'former'", "COMMIT",
		}, true},
		"dropped table without triggers": {contextStep, []string{call, "BEGIN TRAN", "ALTER PROCEDURE dbo.other AS RETURN", "INSERT t VALUES (1)", "DROP TABLE t", "COMMIT"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				n, srv, _ := startPrepared(t, 2, withoutRoutineChecks)
				runSteps(t, connectDirectly(t, srv), "CREATE TABLE t (a int)", "CREATE"+c.first, "CREATE PROCEDURE dbo.caller AS "+call, "CREATE PROCEDURE dbo.other AS SELECT 1",
					"CREATE TABLE audited (a int)", "CREATE TRIGGER audit ON audited AFTER INSERT AS SET CONTEXT_INFO 0x04")
				testwait.Pause(t.Context(), time.Second)
				client, others := n.connect(credentials()), []string{caller, call, "BEGIN TRAN", "INSERT t VALUES (0)", "COMMIT"}
				runSteps(t, n.connect(credentials()), others...)
				for _, request := range c.requests {
					query(t, client, request)
				}
				testwait.Pause(t.Context(), 5*time.Second)
				if got := pinReasons(n); (got != "") != c.pinned {
					t.Errorf("pinned by %q", got)
				}
				assertCondition(t, client, hasContext)
			})
		})
	}
}
