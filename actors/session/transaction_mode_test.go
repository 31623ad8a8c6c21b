package session

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A client with exclusive access to a database is pinned. Its connection is closed when it
// disconnects, because a reset would not end that access.
func TestTransactionSingleUser(t *testing.T) {
	t.Parallel()
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		var b []byte
		if m.Status&tds.StatusReset != 0 {
			b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(b)
		}
		return c.Reply(tds.Done{}.Append(b, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(2))
	ran := func(text string) (on int) {
		t.Helper()
		for _, m := range received(srv, tds.PacketSQLBatch) {
			if b, err := tds.DecodeSQLBatch(m.Message.Payload, tds.V74); err == nil && strings.HasSuffix(b.Text, text) {
				on = m.Conn
			}
		}
		return on
	}
	migration, app := n.connect(credentials()), n.connect(credentials())
	query(t, migration, "ALTER DATABASE CURRENT SET SINGLE_USER WITH ROLLBACK IMMEDIATE")
	query(t, app, "INSERT orders VALUES (1)")
	if ran("IMMEDIATE") == ran("(1)") {
		t.Error("another client was let into the database")
	}
	query(t, migration, "ALTER TABLE orders ADD c int")
	if ran("IMMEDIATE") != ran("c int") {
		t.Error("the migration lost its connection")
	}
	_ = migration.Close()
	n.awaitGauges(1, 1, 0) // only the other client's connection remains
}
