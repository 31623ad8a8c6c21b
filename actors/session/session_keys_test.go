package session

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// contextKeepingServer simulates CONTEXT_INFO and the session context key "k". The argument says
// whether both survive a reset. A query for the key returns two rows if the key is set, and one row
// otherwise.
func contextKeepingServer(keeps bool) tdstest.Script {
	return tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
		var info, key int32
		return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			var b []byte
			if m.Status&tds.StatusReset != 0 {
				b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
				if !keeps {
					info, key = 0, 0
				}
			}
			answer := tdstest.Answer(tdstest.DoneAnswer)
			switch {
			case strings.Contains(text, "SESSION_CONTEXT(N'k')"):
				answer = tdstest.IntRows(make([]int32, 1+key)...)
			case strings.Contains(text, "sp_set_session_context"):
				key = 1
			case strings.HasPrefix(text, "SET CONTEXT_INFO"):
				info = 1
			case strings.HasPrefix(text, "SELECT CASE WHEN SUBSTRING(CONTEXT_INFO()"):
				answer = tdstest.IntRows(info)
			case strings.HasPrefix(text, "SELECT"), strings.Contains(text, "SELECT @@OPTIONS"):
				answer = tdstest.IntRows(0)
			}
			return c.Reply(append(b, answer(c, m)...))
		})(c)
	}}
}

// In session pooling, a client never sees the previous client's session context keys. The node probes
// once whether the server keeps them at a reset. If the server does, a connection that may hold keys
// is closed. Otherwise the connection is reused.
func TestKeysOfTheSessionContextStayWithTheirClient(t *testing.T) {
	t.Parallel()
	for _, keeps := range []bool{true, false} {
		srv := newServer(t, contextKeepingServer(keeps))
		n := startNode(t, srv.Addr(), func(o *setup) { o.limit = 1 })
		run := func(text string) int {
			t.Helper()
			c := n.connect(credentials())
			defer func() { _ = c.Close(); n.awaitNoClients() }()
			var status tds.Status
			if strings.Contains(text, "sp_set_session_context") {
				status = tds.StatusReset // the connection of a client that never resets would be closed in any case
			}
			if err := c.Batch(text, status); err != nil {
				t.Fatal(err)
			}
			r, err := c.Read()
			if err != nil || r.Err() != nil {
				t.Fatal(err, r.Err())
			}
			return r.Rows
		}
		long := strings.Repeat(" ", 3000) // puts the procedure's name in the second packet
		for range 3 {
			run(long + "EXEC sp_set_session_context N'k', N'first'")
			if run("SELECT SESSION_CONTEXT(N'k')") != 1 {
				t.Errorf("kept %v: the next client sees the key", keeps)
			}
			run("SELECT 1")
		}
		logins, asked := len(received(srv, tds.PacketLogin7)), 0
		for _, r := range received(srv, tds.PacketSQLBatch) {
			if b, err := tds.DecodeSQLBatch(r.Message.Payload, tds.V74); err == nil && strings.HasPrefix(b.Text, "SET CONTEXT_INFO") {
				asked++
			}
		}
		if keeps && logins != 7 || !keeps && logins != 1 {
			t.Errorf("kept %v: %d logins", keeps, logins)
		}
		if k := n.governor.CleanFailed.(*count).get(); k != 0 {
			t.Errorf("kept %v: %d connections count as failures", keeps, k)
		}
		if asked != 1 {
			t.Errorf("kept %v: the server was asked %d times", keeps, asked)
		}
	}
}
