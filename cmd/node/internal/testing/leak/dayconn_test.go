package leak

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// route is the path to the pooled server: through the node, or bypassing it.
type route string

const (
	viaNode route = "through the node"
	bypass  route = "bypassing the node"
)

// dayConn is a connection to each of the two servers.
type dayConn struct {
	day     *day
	sides   [2]side
	open    bool
	history []string
}

func (d *day) connect(via route, login tds.Login7) (dayConn, error) {
	c := dayConn{day: d, open: true, history: []string{d.withTimestamp("login")}}
	c.sides[0].addr, c.sides[1].addr = d.servers[0].Addr().String(), d.servers[1].Addr().String()
	if via == viaNode && !*flagDayDirect {
		c.sides[0].addr = d.node.TDS().String()
	}
	login.Version, login.OptionFlags2 = tds.V74, tds.LoginODBC
	for i := range c.sides {
		if err := c.sides[i].connect(login); err != nil {
			c.close()
			return c, &dayError{kindOf(err) + " at login", fmt.Sprintf("side %d: %v", i, err)}
		}
	}
	return c, nil
}

func (c *dayConn) close() {
	c.open = false
	for _, s := range c.sides {
		if s.client != nil {
			_ = s.client.Close()
		}
	}
}

func batchOf(format string, args ...any) comparedRequest {
	text := fmt.Sprintf(format, args...)
	return comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) }}
}

// run sends all requests to the direct side, where they must succeed, and then compares the
// other side's responses. A transaction on one side thus never waits for the other side.
func (c *dayConn) run(requests ...comparedRequest) error {
	direct := make([]tdstest.Response, len(requests))
	for i, a := range requests {
		r, err := c.sides[1].send(&a, 1)
		if err := errors.Join(err, r.Err()); err != nil {
			return c.fail("error on the direct side", "%s: %v", a.what, err)
		}
		direct[i] = r
	}
	for i, a := range requests {
		c.history = append(c.history, c.day.withTimestamp(a.what))
		got, err := c.sides[0].send(&a, 0)
		if err := errors.Join(err, got.Err()); err != nil {
			return c.fail(kindOf(err), "%s\n  %v", a.what, err)
		}
		c.day.totals.compared.Add(1)
		if !bytes.Equal(maskResponse(got.Message.Payload, tds.V74, false).b, maskResponse(direct[i].Message.Payload, tds.V74, false).b) {
			pooled, want := rowsOf(&got), rowsOf(&direct[i])
			if pooled == want {
				return c.fail("different tokens", "%s\n  pooled %x\n  direct %x", a.what, got.Message.Payload, direct[i].Message.Payload)
			}
			return c.fail("different rows", "%s\n  pooled %s\n  direct %s", a.what, pooled, want)
		}
		if c.sides[0].client.Transaction != 0 {
			testwait.Pause(c.day.t.Context(), time.Millisecond) // so that transactions fill the pool
		}
	}
	return nil
}

// fail returns an error and closes the connection, because other clients may be waiting for its locks.
func (c *dayConn) fail(kind, format string, args ...any) error {
	c.close()
	return &dayError{kind, fmt.Sprintf(format, args...) + "\nlast requests:" + strings.Join(c.history[max(0, len(c.history)-12):], "")}
}

func kindOf(err error) string {
	if e, ok := errors.AsType[*tds.ServerError](err); ok {
		return fmt.Sprint("error ", e.Number)
	}
	return "connection lost"
}

func rowsOf(r *tdstest.Response) string {
	rows, err := tds.Texts(r.Message.Payload, tds.V74, false)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%q", rows)
}
