package session

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A server session that fails for several clients in a row is closed in both pooling modes, even if it
// can be reset.
func TestBackendThatFailsForEverybody(t *testing.T) {
	t.Parallel()
	forEachPoolingMode(t, func(t *testing.T, change func(*setup)) {
		srv := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
			spoilt := false
			return loop(func(c *tdstest.ServerConn, m tds.Message, text string) error {
				spoilt = spoilt || strings.HasPrefix(text, "BULK")
				if !spoilt {
					return replyOneRowWithReset(c, m)
				}
				var b []byte
				if m.Status&tds.StatusReset != 0 {
					b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
				}
				e := tds.ServerError{Number: 3930, Class: 16, Text: "The current transaction cannot be committed."}
				return c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(b, c.Version), c.Version))
			})(c)
		}})
		n := startNode(t, srv.Addr(), func(o *setup) {
			if change != nil {
				change(o)
			}
			o.limit = 1
		})
		run := func(text string) bool {
			t.Helper()
			c := n.connect(credentials())
			defer func() { _ = c.Close(); n.awaitNoClients() }()
			r, err := c.Query(text)
			if err != nil {
				t.Fatal(err)
			}
			return r.Err() == nil
		}
		if !run("SELECT 1") || run("BULK") {
			t.Fatal("not what the test needs")
		}
		failed := 0
		for !run("SELECT 1") {
			if failed++; failed > 10 {
				t.Fatal("it fails without end")
			}
		}
		if k := n.failing.get(); k != 1 {
			t.Errorf("%d were counted", k)
		}
		if k := len(received(srv, tds.PacketLogin7)); k != 2 {
			t.Errorf("%d logins", k)
		}
	})
}
