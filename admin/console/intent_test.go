package console

import (
	"context"
	"log/slog"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

type idleNode struct{ Node }

func (idleNode) Stop() {}

// drains reports whether the last of the batches runs DRAIN.
func drains(batches ...string) (ran bool) {
	c := &Console{ctx: context.Background(), node: idleNode{}, status: &status.Node{Sessions: &session.Server{}}, log: slog.New(slog.DiscardHandler)}
	o := &operator{Console: c, rank: ranks[configs.RoleAdmin]}
	for _, text := range batches {
		if text == "(reset)" {
			o.Reset()
		} else {
			ran = o.Run(context.Background(), text).After != nil
		}
	}
	return ran
}

func TestCommandsRunOnlyWhenMeant(t *testing.T) {
	for _, batches := range [][]string{
		{"DRAIN"},
		{"SET NOCOUNT ON DRAIN"},
		{"set ansi_nulls, xact_abort on\nset textsize 10\nDRAIN"},
		{"USE sluice DRAIN"},
		{"BEGIN TRAN\nDRAIN\nCOMMIT"},
		{"SELECT 1\nDRAIN"},
		{"DECLARE @a int; DRAIN"},
		{"IF @@TRANCOUNT > 0 ROLLBACK; DRAIN"},
		{"/* a /* b */ c */ DRAIN"},
		{"PRINT 'IF' DRAIN"},
		{"IF 1 = 0 PRINT 'x'", "DRAIN"},
		{"SET NOEXEC ON", "SET NOEXEC OFF DRAIN"},
		{"SET PARSEONLY ON", "SET PARSEONLY OFF", "DRAIN"},
		{"SET FMTONLY ON SELECT 1 SET FMTONLY OFF", "DRAIN"},
		{"SET NOEXEC ON", "(reset)", "DRAIN"},
		{"PRINT 'SET NOEXEC ON'", "DRAIN"},
		{"DRAIN; SET NOEXEC ON"},
	} {
		if !drains(batches...) {
			t.Errorf("%q did not run", batches)
		}
	}
	for _, batches := range [][]string{
		{"set parseonly on", "DRAIN"},
		{"DRAIN; SET PARSEONLY ON"},
		{"SET NOCOUNT, NOEXEC ON", "DRAIN"},
		{"SET NOEXEC, NOCOUNT ON DRAIN"},
		{"SET FMTONLY ON DRAIN\nSET FMTONLY OFF"},
		{"SET SHOWPLAN_XML ON", "DRAIN"},
		{"SELECT 1 SET NOEXEC ON", "DRAIN"},
		{"SET NOEXEC ON--why", "DRAIN"},
		{"SET NOEXEC ON", "SET FMTONLY OFF", "DRAIN"},
		{"SET NOEXEC ON", "IF 1 = 0 SET NOEXEC OFF", "DRAIN"},
		{"IF 1 = 1\nSET NOEXEC ON", "DRAIN"},
		{"IF 1 = 0\nDRAIN"},
		{"IF 1 = 0 BEGIN PRINT 'x'; DRAIN; END"},
		{"IF 1 = 1 PRINT 'x'; ELSE DRAIN"},
		{"IF @@TRANCOUNT > 0 DRAIN"},
		{"BEGIN TRY PRINT 'x' END TRY BEGIN CATCH; DRAIN; END CATCH"},
		{"PRINT 'x' RETURN; DRAIN"},
		{"SELECT 1 WHILE 1 = 0\nDRAIN"},
		{"/* /* */ DRAIN; */"},
		{"/* /* */ DRAIN"},
		{"DRAIN /* later"},
		{"SELECT 1--; DRAIN"},
		{"PRINT 'a''; DRAIN'"},
		{"'DRAIN'"},
		{"[DRAIN]"},
		{"EXEC('DRAIN')"},
		{"USE drain"},
		{"BEGIN TRAN drain"},
		{"SELECT 1 AS\ndrain"},
		{"SELECT 1,\ndrain"},
		{"FLEET DRAIN"},
		{"DRAIN WHERE user = 'a'"},
	} {
		if drains(batches...) {
			t.Errorf("%q ran", batches)
		}
	}
}

func TestParseClauses(t *testing.T) {
	for text, want := range map[string]string{
		"fleet kill where Database = N'a''b' and APPLICATION = [x y]": "FLEET KILL WHERE database = 'a''b' AND app = 'x y'",
		"SHOW CLIENTS b1 WHERE spid=060 LIMIT 5":                      "SHOW CLIENTS b1 WHERE spid = '60'",
		"KILL WHERE address = 10.0.0.7\nAND user = sa":                "KILL WHERE address = '10.0.0.7' AND user = 'sa'",
		"PAUSE [where]": "PAUSE where",
	} {
		if st, err := parseClauses(parseBatch(text)[0]); err != nil || st.String() != want {
			t.Errorf("%q is %q, %v", text, st, err)
		}
	}
	for _, text := range []string{
		"FLEET", "KILL WHERE", "KILL WHERE user", "KILL WHERE user = 'a' AND", "KILL WHERE user = 'a' OR user = 'b'", "KILL WHERE user <> 'a'", "KILL WHERE 1 = 1",
		"KILL WHERE user = @p1", "KILL WHERE app = NULL", "KILL WHERE spid = 0", "KILL WHERE address = 'web1'", "KILL WHERE address = 10.0.0.0/8",
		"KILL WHERE user = 'a' AND user = 'b'", "KILL WHERE user = 'a' LIMIT 1", "SHOW CLIENTS LIMIT 0", "SHOW CLIENTS LIMIT 10001",
	} {
		if st, err := parseClauses(parseBatch(text)[0]); err == nil {
			t.Errorf("%q was read as %q", text, st)
		}
	}
}
