package backend

import (
	"context"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/backend/internal/census"
)

const (
	// besideAfter is how long an address may take before the next one is tried
	// beside it: longer than a server in the same place takes, and short enough
	// to wait for with each login.
	besideAfter = 50 * time.Millisecond
	// maxAddresses bounds how many addresses of a name are tried, as drivers do
	// with MultiSubnetFailover.
	maxAddresses = 64
	// connectAttempt bounds one TCP handshake, and allows for one lost SYN.
	connectAttempt = 2 * time.Second
)

// dialFunc is net.Dialer's DialContext.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// connect opens a TCP connection to host:port or host\instance. A name may have many addresses
// of which one answers, as that of an availability group's listener has: the
// others are silent, and waiting for each in turn would use up the time there is.
func connect(ctx context.Context, d *dialer, address string) (net.Conn, error) {
	host, instance, named := strings.Cut(address, `\`)
	var port string
	if !named {
		var err error
		if host, port, err = net.SplitHostPort(address); err != nil {
			return nil, err
		}
	}
	dial := func(ctx context.Context, network, ip string) (c net.Conn, err error) {
		port := port
		if named {
			if port, err = browse(ctx, ip, d.target.BrowserPort, instance); err != nil {
				return nil, err
			}
		}
		if n, err := strconv.Atoi(port); err == nil && d.target.Connecting != nil {
			d.target.Connecting(n)
		}
		return d.dial(ctx, network, net.JoinHostPort(ip, port))
	}
	if net.ParseIP(host) != nil {
		return dial(ctx, "tcp", host)
	}
	ips, err := d.target.lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	return dialBeside(ctx, ips, dial, func(c net.Conn) { d.end(c.(*net.TCPConn)) })
}

// connect opens a TCP connection for t. An address that is silent may belong to a host that has
// vanished, so it gets connectAttempt at a time: then the name is looked up again, or the search
// goes on to the next server.
func (t *Target) connect(ctx context.Context, address string, entry *census.Entry) (net.Conn, error) {
	var stays atomic.Bool // the slot is still taken by an attempt that was given up
	d := dialer{target: *t, end: func(c *net.TCPConn) {
		closer := t.closer(c, entry)
		if closer.close(); closer.stays {
			stays.Store(true)
		}
	}}
	d.Timeout, d.KeepAliveConfig = connectAttempt, t.keepAliveConfig()
	for {
		c, err := connect(ctx, &d, address)
		if by, bounded := ctx.Deadline(); !timedOut(err) || t.searching || stays.Load() || !bounded || ctx.Err() != nil {
			return c, err
		} else if !time.Now().Before(by) {
			<-ctx.Done() // which has the cause
			return nil, err
		}
	}
}

func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// dialBeside returns the first connection to one of addresses. It returns when
// no dial is under way any more, and end has ended all other connections.
func dialBeside(ctx context.Context, addresses []string, dial dialFunc, end func(net.Conn)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	next := time.NewTimer(0)
	defer next.Stop()
	var (
		won     net.Conn
		errs    []error
		running int
	)
	for len(addresses) > 0 || running > 0 {
		select {
		case <-next.C:
			if len(addresses) == 0 {
				continue
			}
			address := addresses[0]
			addresses = addresses[1:]
			running++
			go func() {
				c, err := dial(ctx, "tcp", address)
				results <- result{c, err}
			}()
			next.Reset(besideAfter)
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				errs = append(errs, r.err)
				next.Reset(0) // no need to wait for this one
			case won != nil:
				end(r.conn)
			default:
				won, addresses = r.conn, nil
				cancel()
			}
		}
	}
	if won != nil {
		return won, nil
	}
	return nil, errors.Join(errs...)
}
