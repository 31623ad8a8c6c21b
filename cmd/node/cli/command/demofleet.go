package command

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	_ "github.com/microsoft/go-mssqldb" // the driver of the demo's clients

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/sandbox/redisd"
)

// demoFleet is a demo of several nodes, with Redis, clients and a scripted scenario.
type demoFleet struct {
	redis      *redisd.Server
	nodes      []*node.Node
	out        io.Writer
	dir        string
	served     atomic.Int64
	failed     atomic.Int64
	activeNode atomic.Int32 // the node that all clients use
}

// The demo's slot protocol timings are shorter than in production, so that effects appear quickly.
const (
	demoSlotTimeout = 10 * time.Second
	demoHeartbeat   = time.Second
	demoLoan        = 3 * time.Second
)

// startDemoNodes starts the given number of nodes with the same buckets. The first uses the ports of the
// base configuration.
func startDemoNodes(base *configs.Config, count int, out, errs io.Writer) (*demoFleet, error) {
	d := &demoFleet{out: out}
	var err error
	if d.dir, err = os.MkdirTemp("", "sluice-demo-"); err != nil {
		return nil, err
	}
	if d.redis, err = redisd.Start("127.0.0.1:0"); err != nil {
		d.close()
		return nil, err
	}
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("node-%d", i+1))
	}
	for i, name := range names {
		cfg := *base
		cfg.Proxy.InstanceID = name
		if i > 0 {
			cfg.Proxy.ListenPort = 0
			cfg.Proxy.HealthCheckPort = 0
			cfg.Proxy.MetricsPort = 0
		}
		cfg.Redis.Addr, cfg.Redis.HeartbeatInterval = d.redis.Addr(), demoHeartbeat
		cfg.Gossip.BindAddr = "127.0.0.1"
		cfg.Gossip.BindPort = 0
		cfg.Gossip.PeerPort = 0
		cfg.Gossip.Preset = configs.GossipLocal
		cfg.Gossip.ClusterName = "demo"
		if i > 0 {
			cfg.Gossip.Join = []string{d.nodes[0].Status().Fleet.Addr()}
		}
		cfg.Limits.HoldTime = demoSlotTimeout
		cfg.Limits.LoanTime = demoLoan
		cfg.Limits.StateDir = d.dir
		cfg.Limits.Bootstrap, cfg.Limits.Guard = i == 0, false
		if count >= 3 {
			cfg.Limits.Witnesses = names[:3]
		}
		n, err := createAndStartNode(&cfg, node.Options{Log: telemetry.NewLogger(errs, cfg.Log), Version: programVersion()})
		if err != nil {
			d.close()
			return nil, err
		}
		d.nodes = append(d.nodes, n)
	}
	return d, nil
}

func (d *demoFleet) close() {
	var all sync.WaitGroup
	for _, n := range d.nodes {
		all.Go(func() { n.Drain() })
	}
	all.Wait()
	if d.redis != nil {
		d.redis.Close()
	}
	_ = os.RemoveAll(d.dir)
}

func (d *demoFleet) announce() {
	for _, n := range d.nodes {
		fmt.Fprintf(d.out, "%s tds=%s http=http://%s/debug/actors metrics=http://%s/metrics\n", n.Status().Name(),
			net.JoinHostPort(dialable(n.Addr("tds"))), net.JoinHostPort(dialable(n.Addr("health"))), net.JoinHostPort(dialable(n.Addr("metrics"))))
	}
	fmt.Fprintf(d.out, "redis=%s (embedded)\n\n", d.redis.Addr())
}

// client connects to the node d.activeNode repeatedly, and keeps a connection for a while each time.
func (d *demoFleet) client(ctx context.Context) {
	for ctx.Err() == nil {
		err := d.useOnce(ctx)
		switch {
		case ctx.Err() != nil:
		case err == nil:
			d.served.Add(1)
		default:
			d.failed.Add(1)
			sleep.For(ctx, 200*time.Millisecond)
		}
	}
}

func (d *demoFleet) useOnce(ctx context.Context) error {
	addr := d.nodes[d.activeNode.Load()].Addr("tds").(*net.TCPAddr)
	u := url.URL{
		Scheme: "sqlserver", User: url.UserPassword(demoUser, demoPassword), Host: addr.String(),
		RawQuery: url.Values{"database": {"app1"}, "encrypt": {"disable"}, "dial timeout": {"15"}}.Encode(),
	}
	db, err := sql.Open("sqlserver", u.String())
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "WAITFOR DELAY '00:00:00.250'")
	return errors.Join(err, db.Close())
}

// runScenario runs the demo's scenario until ctx ends: all clients use one node, Redis stops and restarts
// without its data, and the clients move to another node.
func (d *demoFleet) runScenario(ctx context.Context, clients int, step time.Duration) {
	var all sync.WaitGroup
	defer all.Wait()
	for range clients {
		all.Go(func() { d.client(ctx) })
	}
	say := func(format string, args ...any) { fmt.Fprintf(d.out, "\n== "+format+"\n", args...) }
	away := false // Redis is stopped
	acts := []func(){
		func() { say("%d clients connect to %s only", clients, d.nodes[d.activeNode.Load()].Status().Name()) },
		func() { say("Redis stops"); d.redis.Stop(false); away = true },
		func() {
			d.activeNode.Store((d.activeNode.Load() + 1) % int32(len(d.nodes)))
			say("with Redis down, the clients move to %s, which borrows slots", d.nodes[d.activeNode.Load()].Status().Name())
		},
		func() {
			say("Redis restarts with no data")
			err := d.redis.Restart(false)
			if away = err != nil; away {
				say("Redis failed to restart: %v", err)
			}
		},
	}
	for i := 0; ; i++ {
		acts[i%len(acts)]()
		for end := time.Now().Add(step); time.Now().Before(end); {
			if !sleep.For(ctx, 2*time.Second) {
				if away {
					_ = d.redis.Restart(false) // restart Redis first, because nodes shut down more slowly without the ledger
				}
				return
			}
			d.show()
		}
	}
}

// show prints a status line for the first bucket.
func (d *demoFleet) show() {
	var parts []string
	open, limit := int64(0), int64(0)
	for _, n := range d.nodes {
		b := n.Status().Buckets()[0]
		open += b.Gauges.Open.Load()
		limit = b.Gauges.Limit.Load()
		for _, s := range n.Status().Fleet.View().Buckets {
			if s.Bucket != b.ID {
				continue
			}
			part := fmt.Sprintf("%s owns %d", n.Status().Name(), s.Owned)
			if s.Borrowed > 0 {
				part += fmt.Sprintf(" +%d borrowed", s.Borrowed)
			}
			if s.Lent > 0 {
				part += fmt.Sprintf(" -%d lent", s.Lent)
			}
			parts = append(parts, part+fmt.Sprintf(", uses %d", s.InUse))
		}
	}
	fmt.Fprintf(d.out, "   ledger %-11s  open %d of %d  served %d, failed %d  | %s\n", d.nodes[0].Status().Fleet.View().Ledger, open, limit, d.served.Load(), d.failed.Load(), strings.Join(parts, " | "))
}
