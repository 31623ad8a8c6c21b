package node_test

import (
	"database/sql"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// Two clients of one connection each keep their own read-only key, with its exact value.
func TestReadOnlyKeysAreRestored(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 1)
	values := []string{"ac\\\r\nme ", "it's \\"}
	a, b := n.Conn(t, "app1"), n.Conn(t, "app1")
	for i, value := range values {
		c := [...]*sql.Conn{a, b}[i]
		if _, err := c.ExecContext(t.Context(), "EXEC sp_set_session_context N'tenant', @p1, @read_only = 1", value); err != nil {
			t.Fatal(err)
		}
		if got := pinsOf(t, n); got != "" {
			t.Fatalf("pins: %s", got)
		}
	}
	for range 2 {
		for i, c := range []*sql.Conn{a, b} {
			if got := nodetest.One[string](t, c, "SELECT CAST(SESSION_CONTEXT(N'tenant') AS nvarchar(20))"); got != values[i] {
				t.Errorf("client %d has %q", i, got)
			}
			if execute(t, c, "EXEC sp_set_session_context N'tenant', N'other'") == nil {
				t.Errorf("client %d has changed its key", i)
			}
		}
	}
}

// A client in browse mode shares its connection, also after the node has read definitions and
// options on that connection.
func TestBrowseModeDoesNotPin(t *testing.T) {
	t.Parallel()
	n, _ := codeNode(t, 1, "CREATE PROCEDURE Answer AS SELECT 42")
	c := n.Conn(t, "app1")
	for _, text := range []string{"SET NO_BROWSETABLE ON SET STATISTICS TIME ON", "EXEC Answer", "DECLARE @n int = 3 SET DATEFIRST @n"} {
		if err := execute(t, c, text); err != nil {
			t.Fatal(err)
		}
		if got := pinsOf(t, n); got != "" {
			t.Fatalf("%s: pins %s", text, got)
		}
	}
}
