package statement

import (
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestTransactionControlOfProcedures(t *testing.T) {
	t.Parallel()
	const whole = "BEGIN TRAN DELETE t COMMIT"
	for _, tc := range []struct {
		body string
		want Effects
	}{
		{whole, 0},
		{"BEGIN " + whole + " " + whole + " RETURN END", 0},
		{"IF @a = 1 BEGIN " + whole + " END", 0},
		{"BEGIN TRY " + whole + " END TRY BEGIN CATCH IF @@TRANCOUNT > 0 ROLLBACK; THROW END CATCH", 0},
		{"BEGIN TRAN BEGIN TRY DELETE t COMMIT END TRY BEGIN CATCH ROLLBACK END CATCH", 0},
		{"BEGIN TRAN DELETE t IF @@ERROR <> 0 BEGIN ROLLBACK RETURN 1 END COMMIT", 0},
		{"EXEC whole", 0},
		{"BEGIN TRAN", Begins},
		{"COMMIT", Commits},
		{"ROLLBACK", RollsBack},
		{"COMMIT BEGIN TRAN", Begins | Commits},
		{"BEGIN TRAN " + whole, Begins | Commits},
		{whole + " COMMIT", Begins | Commits},
		{whole + " EXEC opens", Begins},
		{whole + " EXEC ('BEGIN TRAN')", Begins},
		{"BEGIN TRAN IF @a = 1 COMMIT", Begins | Commits},
		{"BEGIN TRAN IF @a = 1 BEGIN COMMIT END", Begins | Commits},
		{"BEGIN TRAN IF @a = 1 BEGIN TRY COMMIT END TRY BEGIN CATCH END CATCH", Begins | Commits},
		{"BEGIN TRAN IF @a = 1 RETURN COMMIT", Begins | Commits},
		{"BEGIN TRAN IF @a = 1 GOTO done COMMIT done: RETURN", Begins | Commits},
		{"BEGIN TRAN IF @a = 1 BEGIN ROLLBACK END IF @a = 2 RETURN COMMIT", Begins | Commits | RollsBack},
		{"IF @a = 1 BEGIN BEGIN TRAN END ELSE BEGIN COMMIT END", Begins | Commits},
		{"WHILE @a = 1 BEGIN BEGIN TRAN IF @a = 1 BREAK COMMIT END", Begins | Commits},
	} {
		code := newFakeCode(
			[2]string{"whole", "CREATE PROCEDURE whole AS " + whole},
			[2]string{"opens", "CREATE PROCEDURE opens AS BEGIN TRAN"},
			[2]string{"p", "CREATE PROCEDURE p @a int AS " + tc.body})
		code.modules["p"] = Join(Nothing(), code.modules["p"])
		v := Judge{Code: code}.Batch(tds.AppendUTF16(nil, "EXEC p 1"), true, Settings{})
		if got := v.TransactionControl(); got != tc.want {
			t.Errorf("%s: got %b, want %b", tc.body, got, tc.want)
		}
	}
}
