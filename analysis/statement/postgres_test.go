package statement

import "testing"

func TestPostgresSettingsPin(t *testing.T) {
	const pinned = "not_understood set_config"
	for _, judge := range []func(string) Verdict{batch, scoped} {
		table(t, 0, []row{
			{"SELECT set_config('timezone', 'UTC', false)", pinned},
			{"SET @old = pg_catalog.[SET_CONFIG] (@name, @value, false)", pinned},
			{"EXEC('SELECT set_config(N''timezone'', ''UTC'', false)')", pinned},
			{"EXEC sys.sp_babelfish_configure '%', 'ignore'", "not_understood sp_babelfish_configure"},
			{"SELECT dbo.set_config('a'), set_config FROM t", ""},
			{"INSERT set_config (a) VALUES ('set_config(')", ""},
			{"{call set_config('a')}", ""},
			{"CREATE PROCEDURE p AS SELECT set_config('timezone', 'UTC', false)", ""},
		}, judge)
	}
}

func TestLeavesTransactionOpen(t *testing.T) {
	for text, want := range map[string]bool{
		"BEGIN TRANSACTION;": true, "BEGIN TRAN t SET NOCOUNT ON": true, "IF @@TRANCOUNT > 0 COMMIT BEGIN TRAN": true,
		"IF 1 = 0 BEGIN TRAN": false, "BEGIN TRAN IF 1 = 1 COMMIT": false, "BEGIN TRAN EXEC p": false,
		"RETURN BEGIN TRAN": false, "SET NOEXEC ON BEGIN TRAN": false, "BEGIN SET NOCOUNT ON END": false,
	} {
		if v := batch(text); v.LeavesTransactionOpen() != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
}
