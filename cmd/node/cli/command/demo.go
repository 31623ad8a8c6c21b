package command

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"sluice.internal/sluice.git/admin/telemetry"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits/redisledger"
	"sluice.internal/sluice.git/sandbox"
)

// The demo's login. It need not be secret: by default, everything listens on loopback.
const (
	demoUser     = "sa"
	demoPassword = "Sluice!123"
)

const logLevelUsage = "minimum log `level`: debug, info, warn or error"

type demoOptions struct {
	listen, logLevel, tls, pooling string
	port, httpPort, metricsPort    int
	maxConnections, nodes, clients int
	loginDelay, step               time.Duration
}

func demoCommand() *cobra.Command {
	var o demoOptions
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a self-contained demo with two emulated SQL Server instances",
		Long: `Run a node in front of two emulated SQL Server instances and print how to
connect. The demo needs no configuration and no other software. If a port is in
use, the demo picks a free one. Press Ctrl-C to stop it.`,
		Example: `  sluice demo
  sluice demo --pooling transaction --clients 1000
  sluice demo --nodes 3`,
		Args: warnOfArguments,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.nodes > 1 && !c.Flags().Changed("clients") {
				o.clients = 40
			}
			return demo(c.Context(), o, c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	fs := c.Flags()
	fs.StringVar(&o.listen, "listen", "127.0.0.1", "IP `address` to listen on; in a container, 0.0.0.0 allows connections from outside")
	fs.IntVar(&o.port, "port", 14330, "TDS port")
	fs.IntVar(&o.httpPort, "http-port", 18080, "HTTP port for /health and /debug/actors")
	fs.IntVar(&o.metricsPort, "metrics-port", 19090, "HTTP port for /metrics")
	fs.IntVar(&o.maxConnections, "max-connections", 20, "maximum number of backend connections per bucket")
	fs.StringVar(&o.logLevel, "log", "warn", logLevelUsage)
	fs.DurationVar(&o.loginDelay, "login-delay", 0, "delay that the emulated servers add to each login")
	fs.StringVar(&o.tls, "tls", "on", "client encryption `mode`: off, on or required")
	fs.IntVar(&o.nodes, "nodes", 1, "number of nodes; two or more share an embedded Redis and run a scripted failure scenario")
	fs.IntVar(&o.clients, "clients", 0, "number of sample clients, at most 1000 with one node; with --nodes, the default is 40, and 0 skips the scenario")
	fs.StringVar(&o.pooling, "pooling", "session", "pooling `mode`: session, transaction or observe")
	fs.DurationVar(&o.step, "step", 12*time.Second, "duration of each step of the scenario")
	return c
}

// demo runs a node in front of two emulated servers, each a bucket with its own
// database.
func demo(ctx context.Context, o demoOptions, out, errs io.Writer) error {
	if o.clients < 0 {
		return fmt.Errorf("--clients is %d, but must not be negative", o.clients)
	}
	raiseFileLimit()
	cfg := configs.Defaults()
	cfg.Proxy.InstanceID = "demo"
	cfg.Proxy.ListenAddr = o.listen
	cfg.Proxy.AdminAddr = o.listen
	cfg.Proxy.ListenPort = freePort(o.listen, o.port)
	cfg.Proxy.HealthCheckPort = freePort(o.listen, o.httpPort)
	cfg.Proxy.MetricsPort = freePort(o.listen, o.metricsPort)
	cfg.TLS.Mode, cfg.Proxy.Pooling = configs.TLSMode(o.tls), configs.PoolingMode(o.pooling)
	cfg.Log.Level = o.logLevel
	cfg.ShutdownTimeout = 2 * time.Second
	cfg.Admin.Users = []configs.AdminUser{{User: demoUser, Password: demoPassword, Roles: []string{configs.RoleAdmin}}}
	servers, err := startDemoServers(cfg, o.maxConnections, o.loginDelay)
	defer func() {
		for _, s := range servers {
			_ = s.Close()
		}
	}()
	if err != nil {
		return err
	}
	cfg.DefaultBucket = cfg.Buckets[0].ID
	if err := cfg.Validate(); err != nil {
		return err
	}
	if o.nodes > 1 {
		return runFleetDemo(ctx, cfg, o.nodes, o.clients, o.step, out, errs)
	}
	return runNodeDemo(ctx, cfg, o, servers[0], out, errs)
}

// runNodeDemo runs one node, and sample clients that reach the emulated server through that node.
func runNodeDemo(ctx context.Context, cfg *configs.Config, o demoOptions, server *sandbox.Server, out, errs io.Writer) error {
	if o.clients > 0 {
		if err := createDemoSchema(server); err != nil {
			return fmt.Errorf("create the sample table: %w", err)
		}
	}
	n, err := createAndStartNode(cfg, node.Options{Log: telemetry.NewLogger(errs, cfg.Log), Version: programVersion()})
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait() // runs after the drain, which ends the clients' queued logins
	defer n.Drain()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	announce(out, cfg, n)
	if o.clients > 0 {
		db, err := openDemoDatabase(n.Addr("tds"), cfg.TLS.Mode)
		if err != nil {
			return err
		}
		count := min(o.clients, demoClientLimit(fileLimit(), o.maxConnections))
		if count < min(o.clients, maxDemoClients) {
			fmt.Fprintf(out, "\nThe file descriptor limit (ulimit -n) is too low for %d clients.", o.clients)
		}
		fmt.Fprintf(out, "\n%d clients use the table products in app1, with %s pooling. For details, run:\n\n  %s status --address %s\n\n",
			count, o.pooling, os.Args[0], net.JoinHostPort(dialable(n.Addr("health"))))
		running.Go(func() {
			(&demoClients{db: db}).run(ctx, count, server, out)
			_ = db.Close()
		})
	}
	select {
	case <-ctx.Done():
	case <-n.Stopping():
	}
	return nil
}

func runFleetDemo(ctx context.Context, cfg *configs.Config, nodes, clients int, step time.Duration, out, errs io.Writer) error {
	redisledger.LogClient(telemetry.NewLogger(errs, cfg.Log).Logger)
	d, err := startDemoNodes(cfg, nodes, out, errs)
	if err != nil {
		return err
	}
	defer d.close()
	announce(out, cfg, d.nodes[0])
	d.announce()
	if clients > 0 {
		d.runScenario(ctx, clients, step)
	}
	<-ctx.Done()
	return nil
}

// startDemoServers starts the embedded servers and adds them as buckets.
func startDemoServers(cfg *configs.Config, limit int, loginDelay time.Duration) ([]*sandbox.Server, error) {
	var servers []*sandbox.Server
	for i, database := range []string{"app1", "app2"} {
		s, err := sandbox.Start(sandbox.Options{
			ServerName: "SQL" + strconv.Itoa(i+1), Databases: []string{database}, LoginDelay: loginDelay,
			Logins: map[string]sandbox.Login{demoUser: {Password: demoPassword, Database: database}},
		})
		if err != nil {
			return servers, err
		}
		servers = append(servers, s)
		addr := s.Addr().(*net.TCPAddr)
		cfg.Buckets = append(cfg.Buckets, configs.Bucket{
			ID: fmt.Sprintf("bucket-%03d", i+1), Host: addr.IP.String(), Port: addr.Port,
			Databases: []string{database}, MaxConnections: limit,
		})
	}
	return servers, nil
}

// announce prints how to connect. Scripts parse the first line, so its format must not change.
func announce(out io.Writer, cfg *configs.Config, n *node.Node) {
	host, port := dialable(n.Addr("tds"))
	page := "http://" + net.JoinHostPort(dialable(n.Addr("health")))
	fmt.Fprintf(out, "READY host=%s port=%s user=%s password=%s database=app1\n", host, port, demoUser, demoPassword)
	fmt.Fprintf(out, "http=%s\n", page)
	fmt.Fprintf(out, "metrics=http://%s/metrics\n\n", net.JoinHostPort(dialable(n.Addr("metrics"))))
	fmt.Fprintf(out, "This port serves databases app1 and app2, on two emulated servers. Connect with:\n\n")
	fmt.Fprintf(out, byPlatform("  tsql -H %s -p %s -U %s -P '%s' -D app1\n", "  sqlcmd -S \"%s,%s\" -U %s -P \"%s\" -d app1 -C\n"), host, port, demoUser, demoPassword)
	fmt.Fprintf(out, "  sqlserver://%s:%s@%s?database=app1\n\n", demoUser, "Sluice%21123", net.JoinHostPort(host, port))
	fmt.Fprintf(out, "For the admin console, connect to database %s and run SHOW HELP.\n", cfg.Admin.Database)
	fmt.Fprintf(out, "Status page: %s/debug/actors (from another machine, use the same user and password).\nPress Ctrl-C to stop the demo.\n", page)
}

// dialable returns a local address for reaching a listener, which may be bound to all interfaces.
func dialable(a net.Addr) (host, port string) {
	tcp := a.(*net.TCPAddr)
	if host = tcp.IP.String(); tcp.IP.IsUnspecified() {
		host = "127.0.0.1"
	}
	return host, strconv.Itoa(tcp.Port)
}

// freePort returns port if it is available, or else 0, which selects any free port.
func freePort(host string, port int) int {
	l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return 0
	}
	_ = l.Close()
	return port
}
