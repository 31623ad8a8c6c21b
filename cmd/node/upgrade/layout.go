package upgrade

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/handover"
	"sluice.internal/sluice.git/configs"
)

// Layout holds the settings that two processes must agree on to run concurrently during an upgrade.
type Layout struct {
	Version    int               `json:"version"` // version of the handover protocol
	Accounting fleet.Accounting  `json:"accounting"`
	Listen     map[string]string `json:"listen"` // listening host, by port
	// HoldsCalls and FollowsServerTLS are always true, because 0.20.0 needs both. No earlier version sends the second.
	HoldsCalls       bool `json:"holds_calls,omitempty"`
	FollowsServerTLS bool `json:"follows_server_tls,omitempty"`
}

// LayoutOf returns the layout of a process that starts with cfg.
func LayoutOf(cfg *configs.Config) Layout {
	return Layout{handover.Version, fleet.AccountingOf(cfg), listenHosts(cfg), true, true}
}

// Layout returns the layout of the running node.
func (c *Coordinator) Layout() Layout {
	cfg := c.config()
	return Layout{handover.Version, c.fleet.Accounting(cfg), listenHosts(cfg), true, true}
}

func listenHosts(cfg *configs.Config) map[string]string {
	p := cfg.Proxy
	hosts := map[string]string{}
	hosts[strconv.Itoa(p.ListenPort)] = p.ListenAddr
	hosts[strconv.Itoa(p.HealthCheckPort)] = p.AdminAddr
	hosts[strconv.Itoa(p.MetricsPort)] = p.AdminAddr
	if host, port, err := net.SplitHostPort(cfg.Admin.DebugAddr); err == nil {
		hosts[port] = host
	}
	delete(hosts, "0")
	return hosts
}

// Conflict returns why a process with the given layout cannot run at the same time as this one, or nil.
func (l Layout) Conflict(next Layout) error {
	if l.Version != next.Version {
		return fmt.Errorf("the installed binary does not support handover protocol %d", l.Version)
	}
	for _, port := range slices.Sorted(maps.Keys(l.Listen)) {
		if host, kept := next.Listen[port]; kept && host != l.Listen[port] {
			return fmt.Errorf("the listen address of port %s has changed", port)
		}
	}
	return l.Accounting.Conflict(next.Accounting)
}

// CheckHosts verifies that this machine has the addresses to listen on.
func (l Layout) CheckHosts() error {
	for _, host := range slices.Compact(slices.Sorted(maps.Values(l.Listen))) {
		probe, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", host, err)
		}
		_ = probe.Close()
	}
	return nil
}
