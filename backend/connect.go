package backend

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/backend/census"
	"sluice.internal/sluice.git/internal/netio/dnscache"
	"sluice.internal/sluice.git/internal/panics"
)

const (
	// fallbackDelay is how long an address may take before the next one is
	// tried in parallel. It is longer than a nearby server needs, and short
	// enough to add to every login.
	fallbackDelay = 50 * time.Millisecond
	// maxAddresses bounds how many addresses of a name are tried, as drivers do
	// with MultiSubnetFailover.
	maxAddresses = 64
	// connectAttemptTimeout bounds one TCP handshake, and allows for one lost SYN.
	connectAttemptTimeout = 2 * time.Second
	// minMultiSubnetTimeout is the timeout of the first TCP handshakes in a failover; see
	// Target.multiSubnetTimeout.
	minMultiSubnetTimeout = 250 * time.Millisecond
)

// dialFunc is net.Dialer's DialContext.
type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// connect opens a TCP connection to host:port or host\instance. A name may
// have many addresses of which only one responds, as with an availability
// group listener. They are tried in parallel, because waiting for each in turn
// would use up the timeout.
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
			if port, err = browseInstancePort(ctx, ip, d.target.BrowserPort, instance); err != nil {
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
	ips, err := d.target.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	if len(ips) > 1 && d.multiSubnetTimeout > 0 {
		d = new(*d)
		d.Timeout = d.multiSubnetTimeout
	}
	dialWithinLimit := func(ctx context.Context, network, ip string) (net.Conn, error) {
		if err := d.entry.MayDial(ip, d.target.mayScout); err != nil {
			return nil, err
		}
		return dial(ctx, network, ip)
	}
	c, err := dialParallel(ctx, ips, dialWithinLimit, func(c net.Conn) { d.closeUnwanted(c.(socket)) })
	if err != nil && !dnscache.HasEnded(ctx) && !errors.Is(err, census.ErrFull) {
		d.target.Servers.withName(host, func(h *hostName) { h.lastKnown.recordUnreachable(ips) })
	}
	return c, err
}

// connect opens a TCP connection for t. An address that does not respond may belong
// to a host that has vanished, so each attempt is limited to connectAttemptTimeout.
// Then the name is resolved again, or the search moves to the next server.
func (t *Target) connect(ctx context.Context, address string, entry *census.Entry) (net.Conn, error) {
	var mayBeOpen atomic.Bool // the server may still have the connection of an abandoned attempt
	d := dialer{target: *t, entry: entry, closeUnwanted: func(c socket) {
		closer := t.closer(c, entry)
		closer.close()
		if closer.mayBeOpen {
			mayBeOpen.Store(true)
		}
	}}
	d.Timeout, d.KeepAliveConfig = connectAttemptTimeout, t.keepAliveConfig()
	began := time.Now()
	by, bounded := ctx.Deadline()
	for {
		d.multiSubnetTimeout = t.multiSubnetTimeout(time.Since(began), time.Until(by))
		c, err := connect(ctx, &d, address)
		if !timedOut(err) || t.searching || mayBeOpen.Load() || !bounded || ctx.Err() != nil {
			return c, err
		} else if !time.Now().Before(by) {
			<-ctx.Done() // the deadline has passed; wait until context.Cause reports that
			return nil, err
		}
	}
}

// multiSubnetTimeout returns the timeout of the next TCP handshakes with a host name's addresses. During a
// failover no address responds, and the kernel repeats a SYN only after a second, so a new handshake finds
// the primary sooner. The timeout grows, and the second half of the dial uses connectAttemptTimeout, so
// that a distant server or a saturated node still connects. A Search makes only one attempt per server.
// Only Linux keeps track of a handshake that completes as it times out; see connectingSocket.
func (t *Target) multiSubnetTimeout(elapsed, remaining time.Duration) time.Duration {
	if !t.AfterFailure || runtime.GOOS != "linux" || t.searching || remaining <= max(elapsed, 2*connectAttemptTimeout) {
		return connectAttemptTimeout
	}
	return min(max(elapsed/4, minMultiSubnetTimeout), connectAttemptTimeout)
}

func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// dialParallel dials the addresses with staggered starts, and returns the first connection that
// succeeds. Before it returns, it cancels the other dials and waits for them. Any extra connection
// is passed to the end callback, which must close it.
func dialParallel(ctx context.Context, addresses []string, dial dialFunc, end func(net.Conn)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	next := time.NewTimer(fallbackDelay)
	defer next.Stop()
	var (
		won     net.Conn
		errs    []error
		running int
	)
	dialNext := func() {
		if len(addresses) == 0 {
			return
		}
		address := addresses[0]
		addresses = addresses[1:]
		running++
		go func() {
			var c net.Conn
			err := panics.Catch(func() (err error) {
				c, err = dial(ctx, "tcp", address)
				return err
			})
			results <- result{c, err}
		}()
		next.Reset(fallbackDelay)
	}
	dialNext()
	for running > 0 {
		select {
		case <-next.C:
			dialNext()
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				errs = append(errs, r.err)
				dialNext()
			case won != nil:
				end(r.conn)
			default:
				won, addresses = r.conn, nil
				cancel()
			}
		}
	}
	err := errors.Join(errs...)
	switch {
	case won == nil:
	case panics.In(err) == nil:
		return won, nil
	default: // a dial panicked; only an error can report that, so give up the connection
		end(won)
	}
	return nil, err
}
