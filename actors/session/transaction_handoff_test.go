package session

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// batches returns the texts of the batches that a server has received. Those with the reset
// bit begin with "!".
func batches(t *testing.T, srv *tdstest.Server, v tds.Version) (texts []string) {
	t.Helper()
	for _, m := range received(srv, tds.PacketSQLBatch) {
		b, err := tds.DecodeSQLBatch(m.Message.Payload, v)
		if err != nil {
			t.Fatal(err)
		}
		if m.Message.Status&tds.StatusReset != 0 {
			b.Text = "!" + b.Text
		}
		texts = append(texts, b.Text)
	}
	return texts
}

// resetTexts returns the texts of the batches that carried a reset.
func resetTexts(t *testing.T, srv *tdstest.Server) (texts []string) {
	t.Helper()
	for _, text := range batches(t, srv, tds.V74) {
		if text, ok := strings.CutPrefix(text, "!"); ok {
			texts = append(texts, text)
		}
	}
	return texts
}

// The first message after a change of clients carries the reset, and no other message does.
func TestHandoffResets(t *testing.T) {
	t.Parallel()
	const streamed = "a streamed request"
	type step struct {
		client int
		text   string
	}
	for name, tt := range map[string]struct {
		steps []step
		want  []string
	}{
		"harmless queries": {
			[]step{{0, "SELECT 1"}, {1, "SELECT 2"}, {0, "SELECT 3"}},
			[]string{"SELECT 1", "!SELECT 2", "!SELECT 3"},
		},
		"its own connection": {
			[]step{{0, "INSERT t VALUES (1)"}, {1, "EXEC p"}, {0, "SELECT 1"}, {0, "EXEC p"}, {0, "SELECT 2"}},
			[]string{"INSERT t VALUES (1)", "!EXEC p", "!SELECT 1", "EXEC p", "SELECT 2"},
		},
		"settings are restored with the reset": {
			[]step{{0, "SET NOCOUNT ON"}, {1, "SET XACT_ABORT ON"}, {0, "SELECT 1"}, {1, "SELECT 2"}, {1, "SELECT 3"}},
			[]string{"SET NOCOUNT ON", "!SET XACT_ABORT ON", "!SET NOCOUNT ON", "SELECT 1", "!SET XACT_ABORT ON", "SELECT 2", "SELECT 3"},
		},
		"equal settings": {
			[]step{{0, "SET NOCOUNT ON"}, {1, "SET NOCOUNT ON"}, {0, "SELECT 1"}},
			[]string{"SET NOCOUNT ON", "!SET NOCOUNT ON", "!SET NOCOUNT ON", "SELECT 1"},
		},
		"a buffered long request": {
			[]step{{0, "SELECT 1"}, {1, longText("SELECT 2")}},
			[]string{"SELECT 1", "!" + longText("SELECT 2")},
		},
		streamed: {
			[]step{{0, "SELECT 1"}, {1, longText("SELECT 2")}},
			[]string{"SELECT 1", "!" + emptyResetBatch, longText("SELECT 2")},
		},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			srv := newServer(t, (&txServer{}).script())
			n := startNode(t, srv.Addr(), func(o *setup) {
				transactionPooled(1)(o)
				if name == streamed {
					streamingRequests(o)
				}
				o.transaction.IdentityHold = 0 // an identity hold adds queries that save the identity, depending on timing
			})
			clients := []*tdstest.Client{n.connect(credentials()), n.connect(credentials())}
			for _, s := range tt.steps {
				if r := query(t, clients[s.client], s.text); len(r.EnvChanges(tds.EnvResetConnection)) > 0 {
					t.Errorf("%.20s: the client saw the reset", s.text)
				}
			}
			if got := batches(t, srv, tds.V74); !slices.Equal(got, tt.want) {
				t.Errorf("the server got %.40q", got)
			}
		}))
	}
}

// A client's own reset bit serves as the reset between two clients, and is verified in the same way.
func TestHandoffByTheClientsReset(t *testing.T) {
	t.Parallel()
	for _, ignoresResets := range []bool{false, true} {
		srv := newServer(t, (&txServer{ignoresResets: ignoresResets}).script())
		n := startNode(t, srv.Addr(), transactionPooled(1))
		a, b := n.connect(credentials()), n.connect(credentials())
		query(t, a, "SELECT 1")
		if err := b.Batch("SELECT 2", tds.StatusReset); err != nil {
			t.Fatal(err)
		}
		r, err := b.Read()
		if answered := err == nil && r.Rows == 1; answered == ignoresResets {
			t.Errorf("server ignores resets: %v, but %d rows, %v", ignoresResets, r.Rows, err)
		}
		if got := batches(t, srv, tds.V74); !slices.Equal(got, []string{"SELECT 1", "!SELECT 2"}) {
			t.Errorf("the server got %q", got)
		}
	}
}

// TDS 7.1 has the reset bit but no acknowledgement.
func TestHandoffWithoutAcknowledgement(t *testing.T) {
	t.Parallel()
	srv := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if strings.Contains(text, "SUBSTRING(CONTEXT_INFO()") { // the probe for state that survives a reset
			return c.Reply(textResponse("0")(c))
		}
		return c.Reply(tds.Done{}.Append(nil, c.Version))
	})})
	n := startNode(t, srv.Addr(), transactionPooled(1))
	old := credentials()
	old.Login.Version = tds.V71
	a, b := n.connect(old), n.connect(old)
	query(t, a, "SET NOCOUNT ON")
	query(t, b, "SELECT 1")
	query(t, a, "SELECT 2")
	query(t, a, "SELECT 3")
	got := batches(t, srv, tds.V71)
	if want := []string{"!SELECT 1", "!SET NOCOUNT ON", "SELECT 2", "SELECT 3"}; !slices.Equal(got[len(got)-4:], want) {
		t.Errorf("the server got %q", got)
	}
	if logins := len(received(srv, tds.PacketLogin7)); logins != 1 {
		t.Errorf("%d logins", logins)
	}
}

// If the server refuses a reset, with any error number, the request has not run and is retried on
// another connection. If the client's cancel makes the reset fail, the client stays connected.
func TestHandoffResetFails(t *testing.T) {
	t.Parallel()
	for _, cancels := range []bool{false, true} {
		arrived := make(chan struct{}, 1)
		srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
			switch {
			case m.Status&tds.StatusReset == 0:
				return answerAll(c, m, "")
			case cancels:
				arrived <- struct{}{}
				return untilAttention(c, nil)
			}
			b := (&tds.ServerError{Number: 55555, Class: 16, Text: "refused"}).Append(nil, c.Version)
			b = (&tds.ServerError{Number: 596, Class: 21, Text: "killed"}).Append(b, c.Version)
			return c.Reply(tds.Done{Status: tds.DoneError}.Append(b, c.Version))
		}))
		n := startNode(t, srv.Addr(), transactionPooled(1))
		a, b := n.connect(credentials()), n.connect(credentials())
		query(t, a, "SELECT 1")
		if cancels {
			if err := b.Batch("SELECT 2", 0); err != nil {
				t.Fatal(err)
			}
			<-arrived
			if err := b.Attention(); err != nil {
				t.Fatal(err)
			}
			readDoneStatuses(t, b, 2)
		}
		query(t, b, "SELECT 2")
		if got := batches(t, srv, tds.V74); !slices.Equal(got, []string{"SELECT 1", "!SELECT 2", "SELECT 2"}) {
			t.Errorf("cancels: %v, the server got %q", cancels, got)
		}
		if logins := len(received(srv, tds.PacketLogin7)); logins != 2 {
			t.Errorf("cancels: %v, %d logins", cancels, logins)
		}
	}
}

// A request that is killed may have run in part, even if the reset's acknowledgement was lost
// with its output. It is never sent again.
func TestKilledRequestIsNotRepeated(t *testing.T) {
	t.Parallel()
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, _ string) error {
		if m.Status&tds.StatusReset == 0 {
			return answerAll(c, m, "")
		}
		b := (&tds.ServerError{Number: 596, Class: 21, Text: "killed"}).Append(nil, c.Version)
		return c.Reply(tds.Done{Status: tds.DoneError}.Append(b, c.Version))
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	query(t, a, "SELECT 1")
	if r, err := b.Query("SELECT 2"); err != nil || !slices.Equal(errorNumbers(r), []int32{596}) {
		t.Errorf("errors %v, %v", errorNumbers(r), err)
	}
	expectClosed(t, b)
	if got := batches(t, srv, tds.V74); !slices.Equal(got, []string{"SELECT 1", "!SELECT 2"}) {
		t.Errorf("the server got %q", got)
	}
}
