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
)

// clientReport is a client's result, for judge.
type clientReport struct {
	ID           int
	Logins       int
	Acknowledged []int // sequence numbers of the acknowledged writes
	FirstError   string
}

// A client is one connection of an application. Except for the fields that say otherwise, it
// belongs to one goroutine.
type client struct {
	clientSpec
	worker *worker
	conn   *tdstest.Client // nil while disconnected
	detach func() bool     // keeps the end of the context from closing conn
	seq    int
	report clientReport

	// Shared with the worker:
	busy  atomic.Bool   // the client runs write transactions back to back
	wake  chan struct{} // signaled when the client becomes busy
	round atomic.Int64  // value of worker.round when the last acknowledged write began
}

func (c *client) connect(ctx context.Context) bool {
	conn, err := tdstest.Dial(c.worker.Address)
	if err == nil {
		socket := conn.Conn()
		c.conn, c.detach = conn, context.AfterFunc(ctx, func() { _ = socket.Close() })
		err = conn.Connect(tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{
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
	kind := "connection closed or refused"
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		kind = fmt.Sprint("error ", e.Number)
	}
	c.worker.countError(stage + ": " + kind)
	if c.report.FirstError == "" {
		c.report.FirstError = stage + ": " + err.Error()
	}
}

// awaitTurn reconnects the client if necessary, and waits until its next write is due. A busy
// client does not wait. Any other client writes once per interval, on a fixed schedule that start
// and c.Offset determine. awaitTurn returns false if ctx ends.
func (c *client) awaitTurn(ctx context.Context, start time.Time) bool {
	for c.conn == nil && loop.Sleep(ctx, retryAfter) {
		c.connect(ctx)
	}
	if interval := c.worker.Interval; !c.busy.Load() {
		select {
		case <-time.After(interval - (time.Since(start)+c.Offset)%interval):
		case <-c.wake:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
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
