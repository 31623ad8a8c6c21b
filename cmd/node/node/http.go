package node

import (
	"context"
	"net"
	"net/http"
	"strconv"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/console"
	"sluice.internal/sluice.git/admin/web"
	"sluice.internal/sluice.git/configs"
)

// openHTTP opens the health and metrics ports, and one for /debug alone if configured.
func (n *Node) openHTTP() error {
	pages := web.Pages{
		Node: n.status, Metrics: n.metrics, Log: n.log.Audit(), Admin: func() configs.Admin { return n.config().Admin },
		Reload: n.Reload, Upgrade: n.Upgrades.Run, Users: n.operatorLogins, Passwords: n.sessions.Passwords, Report: n.report, AskNodes: n.askNodes,
		LimitReport: n.limitReport, History: n.historyChart,
		FromThisMachine: isFromThisMachine, FromAdministrator: n.isFromAdministrator,
		TryReload: func() error { return tryReload(n) },
		Command: func(request context.Context, who, role, from, text string) session.ConsoleAnswer {
			return console.Run(n.runCtx, request, n, n.status, n.log.Audit(), who, role, from, text)
		},
	}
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

// operatorLogins returns the console's logins, or nil if there are none.
func (n *Node) operatorLogins() web.Users {
	if c, ok := n.sessions.Routing.Load().Console.(*console.Console); ok {
		return c
	}
	return nil
}

func (n *Node) listenHTTP(name, setting, address string, h http.Handler) error {
	l, err := n.listen(&net.ListenConfig{}, address)
	if err != nil {
		return listenError(name, setting, err)
	}
	n.http.add(name, l, h)
	n.addrs[name] = l.Addr()
	return nil
}
