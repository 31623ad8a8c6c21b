package session

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/recovery"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// offersRecovery enables session recovery, with the same key on every node.
func offersRecovery(o *setup) { o.recovery, _ = recovery.NewKeys("fleet", []byte("secret")) }

// connectRecovering logs in a client with session recovery. It resumes the session that state describes, if any.
func (n *node) connectRecovering(state *tdstest.Recovery) *tdstest.Client {
	n.t.Helper()
	c := n.dial()
	c.Recovery = state
	if err := c.Connect(credentials()); err != nil {
		n.t.Fatal(err)
	}
	return c
}

// replyPackets returns a response message with one packet for each payload.
func replyPackets(payloads ...[]byte) (b []byte) {
	for i, p := range payloads {
		h := tds.Header{Type: tds.PacketReply, Length: tds.HeaderSize + len(p), PacketID: byte(i + 1)}
		if i == len(payloads)-1 {
			h.Status = tds.StatusEOM
		}
		b = append(h.Append(b), p...)
	}
	return b
}

// splitResponse returns a step that sends a response in two packets. The test must call proceed, which lets
// the server send the second packet once the node has read the first.
func (n *node) splitResponse(first, second []byte) (send tdstest.Step, proceed func()) {
	packets, at := replyPackets(first, second), tds.HeaderSize+len(first)
	read := n.srv.Routing.Load().Buckets["b1"].Metrics.ServerPackets.(*count)
	before, gate := read.get(), make(chan struct{})
	send = func(c *tdstest.ServerConn) error {
		return errors.Join(tdstest.SendRaw(packets[:at])(c), tdstest.WaitFor(gate)(c), tdstest.SendRaw(packets[at:])(c))
	}
	return send, func() {
		eventually(n.t, "the node has read the first packet", func() bool { return read.get() > before })
		close(gate)
	}
}

// The node cannot ask a backend that is out of sync for @@TRANCOUNT, and disconnects the client. The driver
// must not resume the session if it may have had a transaction: its next writes would be committed one by one.
func TestRecoveryAfterTrailingData(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text        string
		done        tds.Done
		recoverable bool
	}{
		{"BEGIN TRAN UPDATE t SET a = 1", tds.Done{CurCmd: tds.CurCmdBegin}, false},
		{"EXEC begins", tds.Done{}, false},
		{"UPDATE t SET a = 1", tds.Done{}, true},
	} {
		t.Run(tt.text, func(t *testing.T) {
			srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
				if text != tt.text {
					return answerAll(c, m, text)
				}
				_, err := c.Conn().Write(append(replyPackets(tt.done.Append(nil, c.Version)), 0))
				return err
			}))
			n := startNode(t, srv.Addr(), func(o *setup) {
				transactionPooled(1)(o)
				offersRecovery(o)
				o.transaction.Transactions = AskAlways
			})
			c := n.connectRecovering(new(tdstest.Recovery))
			query(t, c, tt.text)
			expectClosed(t, c)
			if got := c.Recovery.Recoverable(); got != tt.recoverable {
				t.Errorf("recoverable is %t, want %t", got, tt.recoverable)
			}
		})
	}
}

// The driver learns that its session cannot be recovered, wherever the packets of the response end.
func TestRecoveryUpdateBeforeASplitDone(t *testing.T) {
	t.Parallel()
	done := tds.Done{}.Append(nil, tds.V74)
	for name, tt := range map[string]struct {
		text string
		head []byte // the response without its final DONE
	}{
		"parsable":   {"CREATE TABLE #t (a int)", tds.Done{Status: tds.DoneMore}.Append(nil, tds.V74)},
		"unparsable": {"SELECT odd", append([]byte{0x42}, "this is no token"...)},
	} {
		t.Run(name, func(t *testing.T) {
			response := make(chan tdstest.Step, 1)
			srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
				if text != tt.text {
					return answerAll(c, m, text)
				}
				return (<-response)(c)
			}))
			n := startNode(t, srv.Addr(), func(o *setup) {
				transactionPooled(1)(o)
				offersRecovery(o)
			})
			for cut := range len(done) + 1 {
				c := n.connectRecovering(new(tdstest.Recovery))
				send, proceed := n.splitResponse(slices.Concat(tt.head, done[:cut]), done[cut:])
				response <- send
				if err := c.Batch(tt.text, 0); err != nil {
					t.Fatal(err)
				}
				proceed()
				m, err := tds.ReadMessage(c.Conn(), nil, 1<<16)
				rest, complete := bytes.CutPrefix(m.Payload, tt.head)
				if err != nil || !complete {
					t.Fatalf("cut at %d: % x, %v", cut, m.Payload, err)
				}
				update := tds.SessionState{SeqNo: 1, States: []tds.SessionStateValue{recovery.Tie(1)}}.Append(nil)
				if !bytes.Equal(rest, append(update, done...)) {
					t.Errorf("cut at %d: the response ends with % x, without the update", cut, rest)
				}
				_ = c.Close()
				n.awaitNoClients()
			}
		})
	}
}

// With shared databases, the node sends a client's reset before its request. If that request then fails to run,
// the driver gets no acknowledgement and keeps its recovery data, so the node must replace the data.
func TestRecoveryAfterAnUnacknowledgedReset(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		fault        sandbox.FaultKind
		queueTimeout time.Duration
	}{
		"refused":  {sandbox.RefuseConnect, 50 * time.Millisecond},
		"canceled": {sandbox.StallLogin, generousTimeout},
	} {
		t.Run(name, virtual(func(t *testing.T) {
			sharing := func(o *setup) {
				transactionPooled(1)(o)
				offersRecovery(o)
				o.target.ShareDatabases = true
			}
			n, srv, _ := startPrepared(t, 1, sharing)
			c := n.connectRecovering(new(tdstest.Recovery))
			query(t, c, "CREATE DATABASE other")
			other := credentials()
			other.Login.Database = "other" // only a login with several databases gets shared connections
			n.connect(other)
			query(t, c, "SET DATEFIRST 3 SELECT 1")

			// After the reset, the request proves to need a login to its own database, which it does not get.
			srv.SetFault(sandbox.Fault{Kind: tt.fault})
			n.withQueueTimeout(tt.queueTimeout, func() {
				if err := c.Batch("PRINT ORIGINAL_DB_NAME()", tds.StatusReset); err != nil { // a skipped read would leave a mark
					t.Fatal(err)
				}
				if tt.fault == sandbox.StallLogin {
					eventually(t, "the node logs in", func() bool { return n.governor.Gauges.Dialing.Load() == 1 })
					if err := c.Attention(); err != nil {
						t.Fatal(err)
					}
				}
				if r, err := c.Read(); err != nil || r.Rows != 0 || len(r.EnvChanges(tds.EnvResetConnection)) != 0 {
					t.Fatalf("the request has run, or its reset was acknowledged: %+v, %v", r, err)
				}
			})
			if !c.Recovery.Recoverable() {
				t.Fatal("the session is not recoverable")
			}
			srv.ClearFaults()
			holdsOnServer(t, startNode(t, srv.Addr().String(), sharing).connectRecovering(c.Recovery), "@@DATEFIRST = 7")
		}))
	}
}
