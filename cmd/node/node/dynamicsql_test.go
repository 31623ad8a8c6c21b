package node_test

import (
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

func TestLockInTheFilterOfASearchIsKept(t *testing.T) {
	t.Parallel()
	n, _ := habitNode(t, false, "CREATE PROCEDURE searches @v nvarchar(99) AS EXEC (N'SELECT n FROM stock WHERE ' + @v)")
	c, other := n.Conn(t, "app1"), n.Conn(t, "app1")
	nodetest.One[int](t, c, "EXEC searches @p1", "n = 1 AND 'a' <> 'EXEC secret'")
	n.expectSharing(t, other, true)
	nodetest.One[int](t, c, "EXEC searches @p1", "n = 1 EXEC sp_getapplock 'a', 'Exclusive', 'Session', 0")
	n.expectSharing(t, other, false)
	executeAll(t, c, "EXEC sp_releaseapplock 'a', 'Session'")
	n.expectSharing(t, other, true)
}

func TestHostNameInTheFilterOfASearch(t *testing.T) {
	t.Parallel()
	for _, request := range []string{"EXEC names 'HOST_NAME()'", "DECLARE @v varchar(20) SELECT @v = v FROM expressions EXEC names @v"} {
		t.Run(request, func(t *testing.T) {
			t.Parallel()
			n, _ := habitNode(t, false, "CREATE PROCEDURE names @v varchar(20) AS EXEC ('SELECT ' + @v)",
				"CREATE TABLE expressions (v varchar(20)) INSERT expressions VALUES ('HOST_NAME()')")
			executeAll(t, n.Conn(t, "app1"), "EXEC names '1'")
			c := nodetest.Conn(t, nodetest.DSN(n.TDS(), "app1", "workstation id", "till-7"))
			if got := nodetest.One[string](t, c, request); got != "till-7" {
				t.Errorf("the host name is %q", got)
			}
		})
	}
}
