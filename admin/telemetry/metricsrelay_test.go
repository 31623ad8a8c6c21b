package telemetry_test

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// gate relays connections until it is shut.
type gate struct {
	l   net.Listener
	to  string
	wg  sync.WaitGroup
	cut context.CancelFunc // closes all connections, including one that is still being set up
}

func newGate(t *testing.T, to string) *gate {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cut := context.WithCancel(context.Background())
	g := &gate{l: l, to: to, cut: cut}
	g.wg.Go(func() { g.accept(ctx) })
	t.Cleanup(g.shut)
	return g
}

func (g *gate) accept(ctx context.Context) {
	for {
		in, err := g.l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", g.to)
		if err != nil {
			_ = in.Close()
			continue
		}
		for _, pair := range [][2]net.Conn{{in, out}, {out, in}} {
			context.AfterFunc(ctx, func() { _ = pair[0].Close() })
			g.wg.Go(func() {
				_, _ = io.Copy(pair[0], pair[1])
				_ = pair[0].Close()
			})
		}
	}
}

func (g *gate) shut() {
	_ = g.l.Close()
	g.cut()
	g.wg.Wait()
}

// checkRelayMetrics checks the metrics when only one node cannot reach Redis.
func checkRelayMetrics(t *testing.T, seen *changedFamilies) {
	r := nodetest.NewFleet(t, 4, "node-1", "node-2", "node-3")
	r.Start(r.Config("node-1"))
	first := metricChecker{t, r.Nodes[0], seen}
	c := r.Config("node-2")
	way := newGate(t, c.Redis.Addr)
	c.Redis.Addr = way.l.Addr().String()
	r.Start(c)
	r.AwaitGrants()
	first.expect("one is cut off", way.shut, metricChanges{"proxy_ledger_relayed_total": "+"})
}
