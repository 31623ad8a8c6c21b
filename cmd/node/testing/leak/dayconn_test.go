package leak

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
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
	id      int64
	node    *nodetest.Node // nil if both sides are direct
	sides   [2]side
	handles [2]int32 // each side's last prepared handle
	version tds.Version
	open    bool
	history []string
	slowest time.Duration // the longest response time of the pooled side

	autocommitOff bool // the client may be in a transaction that TDS 7.1 does not announce

	codeKnown bool   // the node has read all code that the client calls
	doubt     string // the last dayRequest.doubt of the current task
}

// connect logs in to both servers. It bypasses the nodes if node is nil.
func (d *day) connect(node *nodetest.Node, login tds.Login7) (dayConn, error) {
	c := dayConn{day: d, id: d.connections.Add(1), open: true, history: []string{d.withTimestamp("login")}}
	c.sides[0].addr, c.sides[1].addr = d.servers[0].Addr().String(), d.servers[1].Addr().String()
	if node != nil && !*flagDayDirect {
		c.node, c.sides[0].addr = node, node.TDS().String()
		c.history[0] += " at " + node.Config.Proxy.InstanceID
		d.activity.record(&c, true)
		defer d.activity.watch()()
	}
	c.version = cmp.Or(login.Version, tds.V74)
	login.Version = c.version
	login.OptionFlags2 = tds.LoginODBC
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

// dayRequest is a request, and what the test knows about it.
type dayRequest struct {
	comparedRequest
	plain bool   // the request runs no stored code and creates no session state
	doubt string // the reason of a pin that may remain if the request runs before its code is read
}

func batchOf(format string, args ...any) dayRequest {
	text := fmt.Sprintf(format, args...)
	return requestOf(text, func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) })
}

func plainBatch(text string) dayRequest {
	r := batchOf("%s", text)
	r.plain = true
	return r
}

func requestOf(what string, send func(c *tdstest.Client, side int) error) dayRequest {
	return dayRequest{comparedRequest: comparedRequest{what: what, send: send}}
}

// run sends all requests to the direct side, where they must succeed, and then compares the
// other side's responses, pins and waits. A transaction on one side thus never waits for the other side.
func (c *dayConn) run(requests ...dayRequest) error {
	direct, states := make([]tdstest.Response, len(requests)), make([][]string, len(requests))
	for i, a := range requests {
		r, err := c.send(&a, 1)
		if err != nil {
			return c.fail("error on the direct side", "%s: %v", a.what, err)
		}
		direct[i], states[i] = r, c.day.servers[1].BoundState(int(r.Message.SPID))
	}
	sent := make([]sentRequest, len(requests))
	for i, a := range requests {
		c.history = append(c.history, c.day.withTimestamp(a.what))
		if err := c.beforeRequest(&a); err != nil {
			return err
		}
		from := time.Now()
		got, err := c.sendPooled(&a)
		if err != nil {
			return c.fail(kindOf(err), "%s\n  %v", a.what, err)
		}
		sent[i] = sentRequest{a.what, span{from, time.Now()}, c.day.activity.facts(c, a.plain)}
		c.slowest = max(c.slowest, sent[i].to.Sub(from))
		if err := c.compare(&a, &got, &direct[i]); err != nil {
			return err
		}
		if a.reset || a.doubt != "" {
			c.doubt = a.doubt
		}
		if c.sides[0].client.Transaction != 0 || c.autocommitOff && c.version == tds.V71 {
			testwait.Pause(c.day.t.Context(), time.Millisecond) // so that transactions fill the pool
		} else if err := c.checkPins(states[i]); err != nil {
			return err
		}
	}
	return c.checkWaits(sent)
}

// send sends a request on one side, and keeps the handle that it returns.
func (c *dayConn) send(a *dayRequest, side int) (tdstest.Response, error) {
	r, err := c.sides[side].send(&a.comparedRequest, side)
	if a.handle {
		h, _ := handleIn([2]tdstest.Response{r, r}, c.version)
		c.handles[side] = h[0]
	}
	return r, errors.Join(err, r.Err())
}

func (c *dayConn) compare(a *dayRequest, got, direct *tdstest.Response) error {
	c.day.totals.compared.Add(1)
	if a.chained && chainedOutcome(got) == chainedOutcome(direct) {
		c.day.totals.exceptions.add(exceptChained)
		return nil
	}
	if bytes.Equal(maskResponse(got.Message.Payload, c.version, a.handle).b, maskResponse(direct.Message.Payload, c.version, a.handle).b) {
		return nil
	}
	pooled, want := c.rowsOf(got), c.rowsOf(direct)
	if pooled == want {
		return c.fail("different tokens", "%s\n  pooled %x\n  direct %x", a.what, got.Message.Payload, direct.Message.Payload)
	}
	return c.fail("different rows", "%s\n  pooled %s\n  direct %s", a.what, pooled, want)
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
	if errors.Is(err, errNoResponse) {
		return "no response"
	}
	return "connection lost"
}

func (c *dayConn) rowsOf(r *tdstest.Response) string {
	rows, err := tds.Texts(r.Message.Payload, c.version, false)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%q", rows)
}
