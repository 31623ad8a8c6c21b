package node

import (
	"errors"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/pires/go-proxyproto"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/internal/admin/console"
	"sluice.internal/sluice.git/cmd/node/internal/admin/web"
	"sluice.internal/sluice.git/configs"
)

// openHTTP opens the health and metrics ports, and one for /debug alone if configured.
func (n *Node) openHTTP() error {
	pages := web.Pages{
		Node: n.status, Metrics: n.metrics, Log: n.log.Logger, Admin: func() configs.Admin { return n.config().Admin },
		Reload: n.Reload, Upgrade: n.Upgrade, Users: n.operatorLogins, Report: n.report, AskNodes: n.askNodes,
		Command: func(who, role, from, text string) session.ConsoleAnswer {
			return console.Run(n.operators, n, n.status, n.log.Logger, who, role, from, text)
		},
	}
	n.background.Go(func() { pages.RecordWaits(n.operators) })
	health, metrics, debug := pages.Handlers()
	address := func(port int) string { return net.JoinHostPort(n.cfg.Proxy.AdminAddr, strconv.Itoa(port)) }
	if err := n.listenHTTP("health", "proxy.health_check_port", address(n.cfg.Proxy.HealthCheckPort), health); err != nil {
		return err
	}
	if err := n.listenHTTP("metrics", "proxy.metrics_port", address(n.cfg.Proxy.MetricsPort), metrics); err != nil {
		return err
	}
	if debug == nil {
		return nil
	}
	return n.listenHTTP("debug", "admin.debug_addr", n.cfg.Admin.DebugAddr, debug)
}

// operatorLogins are those of the console, nil if there are none.
func (n *Node) operatorLogins() web.Users {
	if c, ok := n.sessions.Routing.Load().Console.(*console.Console); ok {
		return c
	}
	return nil
}

func (n *Node) mayNameClient(c proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
	if n.sessions.Trusts(c.Upstream) {
		return proxyproto.USE, nil
	}
	return proxyproto.SKIP, nil
}

// httpPort is one HTTP server.
type httpPort struct {
	name     string
	server   *http.Server
	listener net.Listener
}

func (n *Node) listenHTTP(name, setting, address string, h http.Handler) error {
	l, err := n.sockets.Listen(&net.ListenConfig{}, address)
	if err != nil {
		return listenError(name, setting, err)
	}
	s := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, ConnState: n.countHTTP}
	n.httpPorts, n.addrs[name] = append(n.httpPorts, httpPort{name, s, l}), l.Addr()
	return nil
}

func (n *Node) countHTTP(_ net.Conn, s http.ConnState) {
	switch s {
	case http.StateNew:
		n.httpClients.Add(1)
	case http.StateClosed, http.StateHijacked:
		n.httpClients.Add(-1)
	default:
	}
}

func (n *Node) serveHTTP() {
	for _, p := range n.httpPorts {
		// Load balancers may send a PROXY header with health checks too.
		l := &proxyproto.Listener{Listener: p.listener, ConnPolicy: n.mayNameClient, ReadHeaderTimeout: p.server.ReadHeaderTimeout}
		n.httpAccepts.Go(func() {
			if err := p.server.Serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
				n.log.Error("HTTP server stopped", "of", p.name, "err", err)
			}
		})
	}
}

// closeHTTPPorts stops accepting. Unlike http.Server.Shutdown, it still answers the first request
// of a connection that has just been accepted.
func (n *Node) closeHTTPPorts() {
	for _, p := range n.httpPorts {
		_ = p.listener.Close()
		p.server.SetKeepAlivesEnabled(false)
	}
	n.httpAccepts.Wait()
}

// httpGrace is how long HTTP requests may take to complete before an upgrade drains.
const httpGrace = time.Second

func (n *Node) awaitHTTPRequests() {
	for end := time.Now().Add(httpGrace); n.httpClients.Load() > 0 && time.Now().Before(end); {
		time.Sleep(drainPoll / 10)
	}
}
