package node_test

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// A statement after a comment that ends with a carriage return takes effect for its own client only.
// The pool has one connection, so the other client is served only if nothing stays pinned.
func TestCarriageReturnEndsComment(t *testing.T) {
	t.Parallel()
	const (
		set  = "EXEC sp_set_session_context N'till', 7"
		read = "SELECT -- the till\rISNULL(CAST(SESSION_CONTEXT(N'till') AS int), 0)"
	)
	for name, request := range map[string]struct {
		text string
		args []any
	}{
		"batch":           {text: "-- open\r" + set},
		"several packets": {text: "--" + strings.Repeat("x", 40_000) + "\r" + set},
		"RPC":             {"-- open\rEXEC sp_set_session_context N'till', @p1", []any{7}},
		"dynamic SQL":     {text: "DECLARE @q varchar(99) = '-- open' + CHAR(13) + '" + strings.ReplaceAll(set, "'", "''") + "' EXEC (@q)"},
		"procedure":       {text: "EXEC OpenTill"},
	} {
		t.Run(name, func(t *testing.T) {
			nodetest.InVirtualTime(t, func(t *testing.T) {
				n, _ := codeNode(t, 1, "CREATE PROCEDURE OpenTill AS -- open\r"+set)
				a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
				if _, err := a.ExecContext(t.Context(), request.text, request.args...); err != nil {
					t.Fatal(err)
				}
				if got := nodetest.One[int](t, b, read); got != 0 {
					t.Errorf("the other client read %d, want 0", got)
				}
				if got := nodetest.One[int](t, a, read); got != 7 {
					t.Errorf("the client read %d, want 7", got)
				}
			})
		})
	}
}
