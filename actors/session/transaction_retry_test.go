package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/internal/testing/testdriver"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A killed query ends without an error, and the server disconnects shortly afterwards. A client that
// waits for that backend gets another one.
func TestKilledQueryCostsNobodyElse(t *testing.T) {
	t.Parallel()
	killed := make(chan struct{})
	srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		if text != "killed" {
			return replyOneRowWithReset(c, m)
		}
		<-killed
		if err := reply(tds.DoneError)(c); err != nil {
			return err
		}
		if _, err := c.Receive(); err != nil { // the server ignores further requests
			return err
		}
		return net.ErrClosed
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	a, b := n.connect(credentials()), n.connect(credentials())
	startSlowText(t, srv, a, "killed")
	if err := b.Batch("innocent", 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it waits", func() bool { return n.governor.Gauges.Waiting.Load() == 1 })
	close(killed)
	if got := readDoneStatuses(t, a, 1); got[0] != tds.DoneError {
		t.Errorf("the killed query ends by %v", got)
	}
	if r, err := b.Read(); err != nil || r.Rows != 1 {
		t.Errorf("the other client got %v, %v", r.Errors(), err)
	}
	query(t, a, "SELECT 2")
}

func TestRetryTranslatesHandlesInTextAgain(t *testing.T) {
	t.Parallel()
	ran := make(chan string, 1)
	srv := newServer(t, resettingServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
		switch {
		case m.Type == tds.PacketRPC:
			return c.Reply(responseWithHandle(c, int32(7+c.Number)))
		case c.Number == 0 && strings.HasPrefix(text, "DECLARE @n int"): // restores @@ROWCOUNT, after the translation
			return net.ErrClosed
		case strings.Contains(text, "sp_execute "):
			ran <- text
		}
		return replyOneRow(c, m)
	}))
	n := startNode(t, srv.Addr(), transactionPooled(1))
	c, other := n.connect(credentials()), n.connect(credentials())
	handle := rpc(t, c, tds.ProcPrepare, prepareParams("@a int", "SELECT @a"))
	query(t, c, "SELECT 1")
	query(t, other, "SELECT 1")
	query(t, c, fmt.Sprintf("SELECT @@ROWCOUNT EXEC sp_execute %d, 1", handle))
	if got := <-ran; got != "SELECT @@ROWCOUNT EXEC sp_execute 8, 1" {
		t.Errorf("the second backend got %q", got)
	}
}

// replyOneRowWithReset is like replyOneRow, but also acknowledges a reset.
func replyOneRowWithReset(c *tdstest.ServerConn, m tds.Message) error {
	b := tdstest.IntRows(1)(c, m)
	if m.Status&tds.StatusReset != 0 {
		b = append(tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil), b...)
	}
	return c.Reply(b)
}

func startSlowText(t *testing.T, s *tdstest.Server, c *tdstest.Client, text string) {
	t.Helper()
	before := len(received(s, tds.PacketSQLBatch))
	if err := c.Batch(text, 0); err != nil {
		t.Fatal(err)
	}
	s.WaitReceived(tds.PacketSQLBatch, before+1)
}

// A session that cannot be reset ends with an error instead of the request's response. The request
// was not run, so it is retried on another backend.
func TestUnresettableBackend(t *testing.T) {
	t.Parallel()
	for _, number := range []int32{18056, 18059, 18456} {
		srv := newServer(t, tdstest.Script{plainBegin(), tdstest.LoginOK(), func(c *tdstest.ServerConn) error {
			for spoilt := false; ; {
				m, err := c.Receive()
				if err != nil {
					return ignoreDisconnect(err)
				}
				var head []byte
				if m.Type == tds.PacketSQLBatch {
					b, err := tds.DecodeSQLBatch(m.Payload, c.Version)
					if err != nil {
						return err
					}
					spoilt = spoilt || strings.HasPrefix(b.Text, "EXEC")
				}
				if m.Status&tds.StatusReset != 0 {
					head = tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil)
				}
				if head != nil && spoilt {
					e := tds.ServerError{Number: number, Class: 20, Text: "The client was unable to reuse a session."}
					return ignoreDisconnect(c.Reply(tds.Done{Status: tds.DoneError}.Append(e.Append(nil, c.Version), c.Version)))
				}
				if m.Type == tds.PacketRPC {
					err = c.Reply(append(head, responseWithHandle(c, 7)...))
				} else {
					err = c.Reply(append(head, tdstest.IntRows(1)(c, m)...))
				}
				if err != nil {
					return ignoreDisconnect(err)
				}
			}
		}})
		n := startNode(t, srv.Addr(), transactionPooled(3))
		a, b := n.connect(credentials()), n.connect(credentials())
		requests := []func(c *tdstest.Client) error{
			func(c *tdstest.Client) error { return c.Batch("SELECT 1", 0) },
			func(c *tdstest.Client) error { return c.Batch("SET LOCK_TIMEOUT 7 SELECT 1", 0) },
			func(c *tdstest.Client) error { return c.Batch(longText("SELECT 1"), 0) },
			func(c *tdstest.Client) error { return c.Batch("SELECT 1", tds.StatusReset) }, // the driver's pool requests a reset
			func(c *tdstest.Client) error {
				return c.RPC(tds.RPCHeader{ProcID: tds.ProcPrepExec}, intParam(prepareParams("@a int", "SELECT @a"), 7), 0)
			},
		}
		for i, send := range requests {
			query(t, a, "EXEC leaves_what_nobody_knows") // the next client's request will carry a reset
			if err := send(b); err != nil {
				t.Fatal(err)
			}
			if r, err := b.Read(); err != nil || r.Err() != nil {
				t.Errorf("%d, request %d: %v, %v", number, i, r.Errors(), err)
			}
		}
	}
}

// The error for a lost backend makes the driver's pool drop the connection, so the next call gets a
// new one.
func TestDriverDropsALostConnection(t *testing.T) {
	t.Parallel()
	forEachPoolingMode(t, func(t *testing.T, change func(*setup)) {
		srv := newServer(t, sqlServer(func(c *tdstest.ServerConn, m tds.Message, text string) error {
			switch {
			case text == "SELECT hangup":
				return net.ErrClosed
			case m.Type == tds.PacketAttention: // the driver cancels the rest of the response
				return tdstest.AcknowledgeAttention(c)
			}
			return replyOneRowWithReset(c, m)
		}))
		n := startNode(t, srv.Addr(), change)
		db, err := testdriver.Open("sqlserver://u:p@" + n.addr() + "?database=db&encrypt=disable")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = db.Close() }()
		db.SetMaxOpenConns(1)
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
		defer cancel()
		for range 3 {
			got := 0
			if err := db.QueryRowContext(ctx, "SELECT 1").Scan(&got); err != nil || got != 1 {
				t.Fatal("an innocent call:", got, err)
			}
			if _, err := db.ExecContext(ctx, "SELECT hangup"); err == nil {
				t.Error("no error")
			}
		}
		for _, driver := range []struct {
			library string
			version uint32
			status  tds.DoneStatus
			err     error
		}{
			{"Core Microsoft SqlClient Data Provider", 0, tds.DoneServerError, nil},
			{"ODBC", 0, 0, nil},
			{"ODBC", freeTDS, tds.DoneServerError | tds.DoneMore, nil},
			{"", freeTDS, tds.DoneServerError | tds.DoneMore, nil}, // FreeTDS's ODBC driver sends no name
			{dbLibrary, freeTDS, tds.DoneServerError | tds.DoneMore, nil},
			{"Python TDS Library", 0, tds.DoneServerError | tds.DoneMore, nil},
			{"jTDS", 0, 0, io.ErrUnexpectedEOF},
		} {
			cfg := credentials()
			cfg.Login.CltIntName, cfg.Login.ClientProgVer = driver.library, driver.version
			c := n.connect(cfg)
			r, err := c.Query("SELECT hangup")
			if driver.err != nil {
				if !errors.Is(err, driver.err) {
					t.Errorf("%s: got %v, %v, not half a response", driver.library, errorNumbers(r), err)
				}
				continue
			}
			d, _ := r.Done()
			if err != nil || errorNumbers(r)[0] != int32(refusal.BackendLost) || d.Status != tds.DoneError|driver.status {
				t.Errorf("%q, version %x: got %v, %+v, %v", driver.library, driver.version, errorNumbers(r), d, err)
			}
			expectClosed(t, c)
		}
	})
}
