package statement

import (
	"fmt"
	"strings"
	"testing"
)

func TestRollsBackToOwnBegin(t *testing.T) {
	t.Parallel()
	const nested = "BEGIN TRAN t1 ROLLBACK TRAN t1 "
	var many strings.Builder
	for i := range maxTransactionNames {
		fmt.Fprintf(&many, "ROLLBACK TRAN s%d ", i)
	}
	procedure := Judge{}.Module("CREATE PROCEDURE p AS " + nested)
	code := func(ref Reference) *Module { return map[string]*Module{"p": procedure}[ref.Name] }
	for _, test := range []struct {
		text, failed string
		want         bool
	}{
		{nested, "t1", true},
		{"BEGIN TRANSACTION [a b] WITH MARK 'm'; ROLLBACK TRANSACTION [a b];", "a b", true},
		{"BEGIN DISTRIBUTED TRAN t1 ROLLBACK TRAN t1", "t1", true},
		{"BEGIN TRAN t1 EXEC ('ROLLBACK TRAN t1')", "t1", true},
		{"EXEC p", "t1", true},
		{"EXEC unread", "t1", false},
		{"BEGIN TRAN ROLLBACK TRAN t1", "t1", false},
		{"BEGIN TRAN t1 ROLLBACK TRAN T1", "T1", false},
		{nested + "ROLLBACK TRAN t", "t1", true},
		{nested + "ROLLBACK TRAN t", "t", false},
		{nested + "EXEC (@q)", "t1", true},
		{nested + "EXEC (@q)", "t12", false},
		{nested + "ROLLBACK TRAN @s", "s", false},
		{nested + many.String(), "t1", false},
		{"BEGIN TRAN name ROLLBACK TRAN name ROLLBACK TRAN s", "s", false},
		{"BEGIN TRAN @n IF 1 = 1 COMMIT TRAN @n ELSE ROLLBACK TRAN @N", "x", true},
		{"BEGIN TRAN @n SET @n = 's' ROLLBACK TRAN @n", "s", false},
		{"BEGIN TRAN @n ROLLBACK TRAN @s", "s", false},
		{"BEGIN TRAN @n ROLLBACK TRAN @n ROLLBACK TRAN s", "s", false},
		{"BEGIN TRAN @n ROLLBACK TRAN @n EXEC (@q)", "s", false},
		{"BEGIN TRAN @n ROLLBACK TRAN @n EXEC unread", "s", false},
	} {
		v := Judge{Code: Unread{}}.Batch(toUTF16(test.text), true, Settings{})
		for _, format := range []string{"Cannot roll back %s. No transaction or savepoint of that name was found.", "%s을(를) 롤백할 수 없습니다."} {
			if message := fmt.Sprintf(format, test.failed); v.RollsBackToOwnBegin(message, code) != test.want {
				t.Errorf("%.80s, with %q: want %v", test.text, message, test.want)
			}
		}
	}
}
