package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	writeSQL = "UPDATE dbo.orders SET seq = @seq WHERE client = @client"
	// transactionTime is how long a busy client leaves each transaction open.
	transactionTime = 100 * time.Millisecond
	retryAfter      = time.Second
	closedKind      = "connection closed or refused"
)

// clientReport is a client's result, for judge.
type clientReport struct {
	ID           int
	Logins       int
	Acknowledged []int // sequence numbers of the acknowledged writes
	FirstError   string
	Disconnected bool // the client is quiet, and had no connection at the end
}

// A client is one connection of an application. Except for the fields that say otherwise, it
// belongs to one goroutine.
type client struct {
	clientSpec
	address string // the node's
	worker  *worker
	conn    *tdstest.Client // nil while disconnected
	detach  func() bool     // keeps the end of the context from closing conn
	seq     int
	refused bool // the last failure was an error message in response to a login
	report  clientReport

	// Shared with the worker:
	busy  atomic.Bool   // the client's writes are transactions, and are frequent
	wake  chan struct{} // signaled when the client becomes busy
	round atomic.Int64  // value of worker.round when the last acknowledged write began
}

func newClient(spec clientSpec, address string, w *worker) *client {
	return &client{clientSpec: spec, address: address, worker: w, wake: make(chan struct{}, 1), report: clientReport{ID: spec.ID}}
}

// connect logs in. The end of ctx closes the connection, until c.detach is called.
func (c *client) connect(ctx context.Context) bool {
	socket, err := dial(ctx, c.address, c.ID)
	if err == nil {
		c.conn, c.detach = tdstest.NewClient(socket), context.AfterFunc(ctx, func() { _ = socket.Close() })
		err = c.conn.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{
			PacketSize: tds.DefaultPacketSize, OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang, OptionFlags2: tds.LoginODBC,
			HostName: "tenants", AppName: "tenants", UserName: rig.User, Password: rig.Password, Database: tenantName(c.Tenant),
		}})
	}
	if err != nil {
		c.fail(ctx, "login", err)
		return false
	}
	c.report.Logins++
	return true
}

// checkQuiet reports whether a client that awaits no response is still connected.
func (c *client) checkQuiet(ctx context.Context) bool {
	if c.conn != nil && !isQuiet(c.conn.Conn()) {
		c.fail(ctx, "idle", errDisconnected)
	}
	return c.conn != nil
}

var errDisconnected = errors.New("the node closed the connection, or sent a message")

// fail counts an error and disconnects, which also ends an open transaction.
func (c *client) fail(ctx context.Context, stage string, err error) {
	if c.conn != nil {
		c.detach()
		_ = c.conn.Close()
		c.conn = nil
	}
	if ctx.Err() != nil {
		return
	}
	kind := closedKind
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		kind = fmt.Sprint("error ", e.Number)
	}
	c.refused = stage == "login" && kind != closedKind
	c.worker.countError(stage + ": " + kind)
	if c.report.FirstError == "" {
		c.report.FirstError = stage + ": " + err.Error()
	}
}

// awaitTurn reconnects the client if necessary, and waits until its next write is due. A client
// writes on a fixed schedule that start and c.Offset determine: once per interval or, while it is
// busy, once per c.BusyInterval. awaitTurn returns false if ctx ends.
func (c *client) awaitTurn(ctx context.Context, start time.Time) bool {
	for c.conn == nil && loop.Sleep(ctx, retryAfter) {
		c.connect(ctx)
	}
	for ctx.Err() == nil {
		interval := c.worker.Interval
		if c.busy.Load() {
			interval = c.BusyInterval
		}
		if interval == 0 {
			return true
		}
		select {
		case <-time.After(interval - (time.Since(start)+c.Offset)%interval):
			return true
		case <-c.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// writeNext sends the next write. A failure is recorded, not returned.
func (c *client) writeNext(ctx context.Context) error {
	c.seq++
	round, busy, began := c.worker.round.Load(), c.busy.Load(), time.Now()
	if err := c.write(ctx, busy); err != nil {
		c.fail(ctx, "write", err)
		return nil
	}
	c.report.Acknowledged = append(c.report.Acknowledged, c.seq)
	c.worker.countWrite(time.Since(began), !c.Moves)
	c.round.Store(round)
	return nil
}

func (c *client) write(ctx context.Context, transaction bool) error {
	if transaction {
		if err := c.readResponse(c.conn.TransMgr(tds.TransMgr{Type: tds.TMBegin})); err != nil {
			return err
		}
	}
	err := c.readResponse(c.conn.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, writeParams(writeID{c.ID, c.seq}), 0))
	if err != nil || !transaction {
		return err
	}
	rig.Sleep(ctx, transactionTime)
	return c.readResponse(c.conn.TransMgr(tds.TransMgr{Type: tds.TMCommit}))
}

// readResponse reads the response to a request, unless sending it failed.
func (c *client) readResponse(sendErr error) error {
	if sendErr != nil {
		return sendErr
	}
	r, err := c.conn.Read()
	if err != nil {
		return err
	}
	return r.Err()
}

func writeParams(id writeID) []byte {
	b := rig.AppendTextParam(rig.AppendTextParam(nil, writeSQL), "@client int, @seq int")
	return rig.AppendIntParam(rig.AppendIntParam(b, "@client", id.client), "@seq", id.seq)
}
