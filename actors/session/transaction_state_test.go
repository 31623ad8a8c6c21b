package session

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// stateToken returns a SESSIONSTATE token with one value.
func stateToken(seq uint32, good bool, id byte, size int) []byte {
	return tds.SessionState{SeqNo: seq, Recoverable: good, States: []tds.SessionStateValue{{ID: id, Value: make([]byte, size)}}}.Append(nil)
}

// replyInPackets sends a response in packets with size bytes of payload.
func replyInPackets(c *tdstest.ServerConn, payload []byte, size int) error {
	var b []byte
	for len(payload) > 0 {
		n := min(size, len(payload))
		h := tds.Header{Type: tds.PacketReply, Length: tds.HeaderSize + n}
		if n == len(payload) {
			h.Status = tds.StatusEOM
		}
		b = append(h.Append(b), payload[:n]...)
		payload = payload[n:]
	}
	_, err := c.Conn().Write(b)
	return err
}

// SESSIONSTATE tokens are removed from a response at any packet boundaries, and everything else is
// forwarded.
func TestSessionStateIsLeftOut(t *testing.T) {
	t.Parallel()
	for _, value := range []int{0, 1, 300} {
		t.Run(fmt.Sprint(value, " bytes"), func(t *testing.T) {
			rows := tdstest.IntRows(1, 2)(&tdstest.ServerConn{Version: tds.V74}, tds.Message{})
			at := len(rows) - 13 // offset of the DONE token
			want := string(rows)
			whole := append(append(rows[:at:at], stateToken(1, true, 70, value)...), rows[at:]...)
			size := 1
			srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
				switch {
				case m.Type == tds.PacketAttention:
					return tdstest.AcknowledgeAttention(c)
				case strings.HasPrefix(text, "SELECT"):
					return replyInPackets(c, whole, size)
				}
				return c.Reply(tds.Done{}.Append(nil, c.Version))
			}))
			n := startNode(t, srv.Addr(), transactionPooled(1))
			login := credentials()
			login.Login.Features = []tds.Feature{{ID: tds.FeatureSessionRecovery}}
			c := n.connect(login)
			for _, tk := range c.Login.Tokens {
				if tk.Kind == tds.TokenFeatureExtAck {
					t.Errorf("the client was told of session recovery: % x", tk.Body)
				}
			}
			for ; size <= len(whole); size++ {
				if value == 300 && size > 40 && size < len(whole)-40 {
					size += 7
				}
				r, err := c.Query("SELECT 1")
				if err != nil || r.Rows != 2 || string(r.Message.Payload) != want {
					t.Fatalf("packets of %d: %v, % x", size, err, r.Message.Payload)
				}
			}
			n.awaitGauges(1, 1, 0)
			asked := false
			for _, m := range received(srv, tds.PacketLogin7) {
				l, err := tds.DecodeLogin7(m.Message.Payload)
				if err != nil {
					t.Fatal(err)
				}
				_, asked = l.Feature(tds.FeatureSessionRecovery)
			}
			if !asked {
				t.Error("the server was not asked for session recovery")
			}
		})
	}
}

// Session pooling does not request session recovery, so relayed responses do not depend on the
// backend's previous client.
func TestSessionPoolingAsksForNoRecovery(t *testing.T) {
	t.Parallel()
	srv := newServer(t, sqlServer(answerAll))
	n := startNode(t, srv.Addr(), nil)
	login := credentials()
	login.Login.Features = []tds.Feature{{ID: tds.FeatureSessionRecovery}}
	c := n.connect(login)
	query(t, c, "SELECT 1")
	l, err := tds.DecodeLogin7(received(srv, tds.PacketLogin7)[0].Message.Payload)
	if err != nil {
		t.Fatal(err)
	}
	if _, asked := l.Feature(tds.FeatureSessionRecovery); asked {
		t.Error("the server was asked")
	}
}

// stateReportingServer adds tokens to its response according to the first word of a batch. BAD and GOOD
// report a session state, TRANBAD also begins a transaction, and COMMIT ends it.
func stateReportingServer() tdstest.Script {
	return sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if m.Type == tds.PacketAttention {
			return tdstest.AcknowledgeAttention(c)
		}
		var b []byte
		if m.Status&tds.StatusReset != 0 {
			b = tds.EnvChange{Type: tds.EnvResetConnection}.Append(b)
		}
		d := tds.TransactionBytes(5)
		switch word := strings.TrimPrefix(text, "SELECT '"); {
		case strings.HasPrefix(word, "BAD"):
			b = append(b, stateToken(1, false, 8, 1)...)
		case strings.HasPrefix(word, "GOOD"):
			b = append(b, stateToken(2, true, 8, 1)...)
		case strings.HasPrefix(word, "OFF"):
			b = append(b, stateToken(tds.RecoveryOff, false, 8, 1)...)
		case strings.HasPrefix(text, "BEGIN"):
			b = append(tds.EnvChange{Type: tds.EnvBeginTransaction, NewBytes: d}.Append(b), stateToken(1, false, 90, 1)...)
		case strings.HasPrefix(text, "COMMIT"):
			b = append(tds.EnvChange{Type: tds.EnvCommitTransaction, OldBytes: d}.Append(b), stateToken(2, true, 90, 1)...)
		}
		return c.Reply(tds.Done{}.Append(b, c.Version))
	})
}

// A client is pinned while its server reports that the session is unrecoverable.
func TestServerStatePins(t *testing.T) {
	t.Parallel()
	srv := newServer(t, stateReportingServer())
	n := startNode(t, srv.Addr(), transactionPooled(2))
	c := n.connect(credentials())
	step := func(text, want string) {
		t.Helper()
		query(t, c, text)
		if got := pinReasons(n); got != want {
			t.Errorf("%s: pinned by %q, want %q", text, got, want)
		}
	}
	step("SELECT 'BAD'", "server_state")
	step("SELECT 1", "server_state")
	step("CREATE TABLE #t (a int)", "server_state temp_table")
	step("SELECT 'GOOD'", "temp_table") // a server report can add a pin, but never removes one that the analyzer found
	step("DROP TABLE #t", "")
	step(beginOnServer, "") // the transaction holds the backend anyway
	n.awaitGauges(1, 0, 1)
	step("COMMIT", "")
	n.awaitGauges(1, 1, 0)
	step(beginOnServer, "")
	step("SELECT 'BAD'", "")
	step("COMMIT", "server_state")
	step("SELECT 'GOOD'", "")
	step("CREATE TABLE #t (a int)", "temp_table")
	step("SELECT 'BAD'", "temp_table")
	step("DROP TABLE #t", "server_state")
	if err := c.Batch("SELECT 1", tds.StatusReset); err != nil { // the client's own reset
		t.Fatal(err)
	}
	if r, err := c.Read(); err != nil || len(r.EnvChanges(tds.EnvResetConnection)) != 1 {
		t.Fatal(r, err)
	}
	if got := pinReasons(n); got != "" {
		t.Errorf("after a reset: pinned by %q", got)
	}
	step("SELECT 'OFF'", "server_state") // the server's reports are no longer trusted
	step("SELECT 'GOOD'", "server_state")
	_ = c.Close()
	n.awaitNoClients()
	n.awaitGauges(0, 0, 0) // the connection is closed, because the next client's state would go unreported
}

// Silenced reasons do not pin, but the connection is reset before the next client.
func TestSilencedReasons(t *testing.T) {
	t.Parallel()
	srv := newServer(t, stateReportingServer())
	n := startNode(t, srv.Addr(), func(o *setup) {
		transactionPooled(1)(o)
		o.transaction.Silenced = statement.SetOf(statement.ServerState, statement.TempTable)
	})
	a, b := n.connect(credentials()), n.connect(credentials())
	for i, text := range []string{"SELECT 'BAD'", "CREATE TABLE #t (a int)"} {
		query(t, a, text)
		n.awaitGauges(1, 1, 0)
		query(t, a, "SELECT 1") // the same client, with no other in between
		if got := resetsSeen(srv); got != 2*i {
			t.Errorf("%s: %d resets before the client's own request", text, got)
		}
		query(t, b, "SELECT 1")
		if got := resetsSeen(srv); got != 2*i+1 {
			t.Errorf("%s: %d resets before another client", text, got)
		}
		query(t, a, "SELECT 1")
	}
	if got := pinReasons(n); got != "" {
		t.Errorf("pinned by %q", got)
	}
}

// resetsSeen counts requests with a reset.
func resetsSeen(srv *tdstest.Server) (n int) {
	for _, r := range srv.Received() {
		if r.Message.Status&tds.StatusReset != 0 {
			n++
		}
	}
	return n
}

// pinReasons returns the pin reasons of the node's sessions, as Inspect reports them.
func pinReasons(n *node) string {
	n.awaitProbes()
	var all []string
	for _, p := range n.srv.sessions.conns() {
		for _, pin := range p.Info().Pins {
			all = append(all, pin.Reason)
		}
	}
	return strings.Join(all, " ")
}

// A server_state pin ends when the server reports that the session is recoverable again. This must
// work whether or not the server restarts its SESSIONSTATE sequence numbers at a reset.
func TestSessionStateNumbersAfterReset(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		srv := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
			seq := uint32(40)
			return loopAll(func(c *tdstest.ServerConn, m tds.Message, text string) error {
				if m.Type == tds.PacketAttention {
					return tdstest.AcknowledgeAttention(c)
				}
				var b []byte
				if m.Status&tds.StatusReset != 0 {
					if b = (tds.EnvChange{Type: tds.EnvResetConnection}).Append(b); restarts {
						seq = 0
					}
				}
				if good := text == "SELECT 'GOOD'"; good || text == "SELECT 'BAD'" {
					seq++
					b = append(b, stateToken(seq, good, 90, 1)...)
				}
				return c.Reply(tds.Done{}.Append(b, c.Version))
			})(c)
		}})
		n := startNode(t, srv.Addr(), transactionPooled(1))
		a, b := n.connect(credentials()), n.connect(credentials())
		for i, c := range []*tdstest.Client{a, a, b, a} {
			query(t, c, "SELECT 'BAD'")
			during := pinReasons(n)
			query(t, c, "SELECT 'GOOD'")
			if after := pinReasons(n); during != "server_state" || after != "" {
				t.Fatalf("restarts %v, round %d: pinned by %q, then by %q", restarts, i, during, after)
			}
		}
	}
}
