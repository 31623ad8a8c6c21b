package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

const (
	callParam = "@call"
	callSQL   = "UPDATE dbo.orders SET quantity = quantity + 1 WHERE id = " + callParam
	attempts  = 3 // of a call, as long as its timeout has not expired

	cancelTimeout = 5 * time.Second
)

// Ways in which a call fails, apart from an error from the node.
var (
	errCanceled     = errors.New("canceled")
	errAbandoned    = errors.New("cancel not acknowledged")
	errDisconnected = errors.New("disconnected")
	errLoginTimeout = errors.New("login timed out")
	errLoginClosed  = errors.New("login closed")
)

// A driver holds what the clients of one fleet share.
type driver struct {
	addresses                        []string
	tls                              bool
	statements                       int           // of a call's transaction; 0: one statement without a transaction
	command, login, cancel, retryGap time.Duration // timeouts, and the pause before a retry
	disconnects                      atomic.Int64  // connections that a node closed after their login
}

// newDriver uses SqlClient's default timeouts.
func newDriver(o options, addresses []string, useTLS bool) *driver {
	return &driver{
		addresses: addresses, tls: useTLS,
		command: o.timeout, login: o.scaled(15 * time.Second), cancel: o.scaled(cancelTimeout), retryGap: o.scaled(3 * time.Second),
	}
}

// A client is one connection of an application. One call uses it at a time.
type client struct {
	*driver
	bucket, node int
	conn         *tdstest.Client // nil while disconnected
}

// connect logs in. After a failure, the next login goes to another node, as with a load balancer.
func (c *client) connect(deadline time.Time) error {
	config := tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{
		PacketSize: tds.DefaultPacketSize, OptionFlags1: tds.LoginUseDB | tds.LoginInitDBFatal | tds.LoginSetLang, OptionFlags2: tds.LoginODBC,
		HostName: "overload", AppName: "overload", UserName: rig.BucketName(c.bucket), Password: rig.Password, Database: database,
	}}
	if c.tls {
		config.Encryption, config.TLS = tds.EncryptOn, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12} //nolint:gosec // the rig's own certificate
	}
	socket, err := (&net.Dialer{Deadline: deadline, KeepAlive: -1}).Dial("tcp", c.addresses[c.node])
	if err == nil {
		c.conn = tdstest.NewClient(socket)
		if err = socket.SetDeadline(deadline); err == nil {
			err = c.conn.Connect(config)
		}
	}
	if err == nil {
		return nil
	}
	c.close()
	c.node = (c.node + 1) % len(c.addresses)
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return fmt.Errorf("login error %d", e.Number)
	} else if !time.Now().Before(deadline) {
		return errLoginTimeout
	}
	return errLoginClosed
}

func (c *client) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// call runs the query, after a login if necessary. It retries after a failure while there is time.
func (c *client) call(ctx context.Context) (err error) {
	deadline := time.Now().Add(c.command)
	for attempt := 1; ; attempt++ {
		if err = nil; c.conn == nil {
			err = c.connect(time.Now().Add(min(c.login, time.Until(deadline))))
		}
		if err == nil {
			err = c.query(deadline)
		}
		if err == nil || attempt == attempts || time.Until(deadline) <= 2*c.retryGap || !rig.Sleep(ctx, c.retryGap) {
			return err
		}
	}
}

// query sends the requests of one attempt, and rolls back if one of them fails.
func (c *client) query(deadline time.Time) error {
	params := rig.AppendIntParam(rig.AppendTextParam(rig.AppendTextParam(nil, callSQL), callParam+" int"), callParam, c.bucket)
	statement := func() error { return c.conn.RPC(tds.RPCHeader{ProcID: tds.ProcExecuteSQL}, params, 0) }
	if c.statements == 0 {
		return c.request(deadline, statement)
	}
	err := c.request(deadline, func() error { return c.conn.TransMgr(tds.TransMgr{Type: tds.TMBegin}) })
	for i := 0; i < c.statements && err == nil; i++ {
		err = c.request(deadline, statement)
	}
	if err == nil {
		err = c.request(deadline, func() error { return c.conn.TransMgr(tds.TransMgr{Type: tds.TMCommit}) })
	}
	if err != nil && c.conn != nil && c.conn.Transaction != 0 {
		if c.request(time.Now().Add(c.command), func() error { return c.conn.TransMgr(tds.TransMgr{Type: tds.TMRollback}) }) != nil {
			c.close()
		}
	}
	return err
}

// request sends a request and reads its response. It sends an attention at the deadline, and
// disconnects unless that is acknowledged in time.
func (c *client) request(deadline time.Time, send func() error) error {
	conn := c.conn
	_ = conn.Conn().SetDeadline(deadline.Add(c.cancel)) // on a broken connection the request fails
	if err := send(); err != nil {
		return c.lost(err)
	}
	sent := make(chan struct{})
	timer := time.AfterFunc(time.Until(deadline), func() {
		_ = conn.Attention() // on a broken connection the read fails
		close(sent)
	})
	r, err := conn.Read()
	canceled := !timer.Stop()
	if canceled {
		<-sent
		for err == nil && !acknowledgesAttention(r) {
			r, err = conn.Read()
		}
	}
	switch {
	case err != nil:
		return c.lost(err)
	case canceled:
		return errCanceled
	}
	if e, ok := errors.AsType[*tds.ServerError](r.Err()); ok {
		return fmt.Errorf("error %d", e.Number)
	}
	return r.Err()
}

func acknowledgesAttention(r tdstest.Response) bool {
	done, ok := r.Done()
	return ok && done.Status&tds.DoneAttention != 0
}

// lost closes a connection that has failed, and counts it if the node closed it first.
func (c *client) lost(err error) error {
	c.close()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errAbandoned
	}
	c.disconnects.Add(1)
	return errDisconnected
}

// finish closes an idle connection, and counts it if the node closed it first.
func (c *client) finish() {
	if c.conn != nil {
		_ = c.conn.Conn().SetDeadline(time.Now().Add(time.Second)) // on a broken connection the read fails
		_, err := c.conn.Read()
		_ = c.lost(err)
	}
}
