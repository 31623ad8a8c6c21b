package main

import (
	"context"
	"crypto/tls"
	"flag"
	"net"
	"time"

	"sluice.internal/sluice.git/tds"
)

const (
	measureTLSResult = "large result over TLS"
	cpuOfHAProxy     = "CPU, of " + targetHAProxy

	serverSide = " with TLS to the server"
	bothSides  = " with TLS on both sides"
)

// runTLSResult is the command "tls": the CPU time of a large encrypted result, relative to HAProxy,
// which does not decrypt it.
func runTLSResult(ctx context.Context, args []string) error {
	o := options{}
	fs := flag.NewFlagSet("bench tls", flag.ContinueOnError)
	o.flags(fs, "tls")
	o.baselineFlag(fs)
	size := fs.Int("mib", 512, "size of the result in MiB; CPU time has a resolution of 10 ms")
	blocks := fs.Int("rounds", 7, "results for each target")
	return o.run(ctx, fs, args, func(ctx context.Context) (*report, error) {
		l, err := newTLSLab(ctx, o)
		if err != nil {
			return nil, err
		}
		defer l.close()
		if o.short {
			*size = min(*size, 256)
			*blocks = min(*blocks, 3)
		}
		r := newReport(l)
		start := time.Now()
		err = tlsResult(ctx, r, l.targets, *size<<20, *blocks)
		r.Took = time.Since(start).Round(time.Second).String()
		for _, sides := range []string{serverSide, bothSides} {
			r.addGoal("CPU time per MB relative to HAProxy"+sides, measureTLSResult, "sluice"+sides, cpuOfHAProxy, false, 2)
		}
		return r, err
	})
}

// newTLSLab starts HAProxy and nodes in transaction pooling. Every path to the server is encrypted.
func newTLSLab(ctx context.Context, o options) (*lab, error) {
	if o.sluice == "" {
		return nil, errNoNode
	}
	o.backend = backendEcho
	return buildLab(ctx, o, func(l *lab, direct target) error {
		l.targets[0].encrypt = true
		if err := l.startHAProxy(ctx, targetHAProxy, "", l.targets[0]); err != nil {
			return err
		}
		for _, node := range []struct{ name, path string }{{"sluice", o.sluice}, {"baseline", o.baseline}} {
			if node.path == "" {
				continue
			}
			// Each client gets its own node, because the echo server does not acknowledge a reset in a large
			// result.
			for _, sides := range []string{serverSide, bothSides} {
				direct.encrypt = sides == bothSides
				if err := l.addSluice(ctx, node.name+sides, node.path, nodeSettings{limit: 4, pooling: poolingTransaction, serverTLS: true}, direct); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func tlsResult(ctx context.Context, r *report, targets []target, size, blocks int) error {
	conns, err := dialEach(ctx, targets)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	rates, costs, err := transfer(ctx, targets, conns, streamRequest(backendEcho, size), size, blocks, 4*hangTimeout)
	if err != nil {
		return err
	}
	haproxy := indexOf(targets, targetHAProxy)
	for i, t := range targets {
		r.add(measureTLSResult, t.name, "rate", "MB/s", rates[i]...)
		if t.pid != 0 {
			r.add(measureTLSResult, t.name, "its CPU", "ms each MB", costs[i]...)
		}
		if t.node != nil && haproxy >= 0 {
			r.add(measureTLSResult, t.name, cpuOfHAProxy, "", pairwise(costs[i], costs[haproxy], ratio)...)
		}
	}
	return nil
}

// packetRecords makes the echo server send one packet per TLS record.
type packetRecords struct{ net.Conn }

func (c packetRecords) Write(b []byte) (int, error) {
	secure, ok := c.Conn.(*tls.Conn)
	if !ok {
		return c.Conn.Write(b)
	}
	if err := tds.WriteRecords(secure, b); err != nil {
		return 0, err
	}
	return len(b), nil
}
