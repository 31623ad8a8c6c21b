package main

import (
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"sluice.internal/sluice.git/scripts/rig"
)

// kind is one way in which a bucket's primary server changes.
type kind struct {
	name, title, about string
	planned            bool // a planned failover, in which Sluice must be no slower than a direct connection
	dns                bool // the servers have a host name
	mirrored           bool
	// recoveryTimeout is how long clients get to reach the new primary.
	recoveryTimeout time.Duration
	// prepare adapts the servers and s.endpoint before any client connects; may be nil.
	prepare func(s *site) error
	// failOver runs the failover. gap is how long neither server is the primary.
	failOver func(ctx context.Context, s *site, gap time.Duration) error
}

// kinds lists the failovers in the order of the report.
func kinds() []kind {
	const short, long = 35 * time.Second, 75 * time.Second
	return []kind{
		{
			name: "listener", title: "Availability group listener", planned: true, recoveryTimeout: short,
			about:   "Planned. The primary ends its sessions and closes the listener's port. The new primary then opens the same address.",
			prepare: func(s *site) error { return s.second().Crash() },
			failOver: func(ctx context.Context, s *site, gap time.Duration) error {
				s.pair.Suspend()
				err := s.first().Crash()
				return errors.Join(err, s.resume(ctx, gap, s.first().Addr().String()))
			},
		},
		{
			name: "multi-subnet", title: "Multi-subnet listener", planned: true, dns: true, recoveryTimeout: short,
			about: "Planned. The listener's name has two addresses, and only the primary's answers. Direct clients set `MultiSubnetFailover`.",
			prepare: func(s *site) error {
				s.endpoint.host, s.endpoint.multiSubnet = "listener.sluice.test", true
				s.dns.Set(s.endpoint.host, s.first().Host(), s.second().Host())
				return s.second().Vanish()
			},
			failOver: func(ctx context.Context, s *site, gap time.Duration) error {
				s.pair.Suspend()
				rig.Sleep(ctx, gap/2) // the sessions end before the address goes offline
				err := s.first().Vanish()
				return errors.Join(err, s.resume(ctx, gap/2, s.second().Addr().String()))
			},
		},
		{
			name: "role", title: "Role change with a DNS change", planned: true, dns: true, recoveryTimeout: short,
			about:    "Planned. Both servers end their sessions and refuse logins with error 983. Then the host name moves, and the old primary stays up as a readable secondary.",
			failOver: exchangeRoles,
		},
		{
			name: "mirroring", title: "Database mirroring", planned: true, mirrored: true, recoveryTimeout: short,
			about:    "Planned. The principal ends its sessions and becomes the mirror. Direct clients set `Failover Partner`; Sluice knows the partner only from the server's announcement.",
			prepare:  func(s *site) error { s.endpoint.partner = s.second().Host(); return nil },
			failOver: exchangeRoles,
		},
		{
			name: "multi-az", title: "Multi-AZ", dns: true, recoveryTimeout: long,
			about: "Unplanned. The primary's host stops sending packets, without closing any connection. Then the host name moves to the standby.",
			failOver: func(ctx context.Context, s *site, gap time.Duration) error {
				err := s.first().Vanish()
				rig.Sleep(ctx, gap)
				s.pair.Promote()
				return err
			},
		},
		{
			name: "dns", title: "DNS change only", dns: true, recoveryTimeout: short,
			about:    "The host name moves to another server. The old server keeps its sessions and still accepts writes, which are lost and count as errors.",
			failOver: func(_ context.Context, s *site, _ time.Duration) error { s.pair.MoveName(); return nil },
		},
		{
			name: "instance", title: "Restart of a named instance", recoveryTimeout: short,
			about: "Unplanned. The instance crashes and restarts on another port, which SQL Server Browser reports.",
			prepare: func(s *site) error {
				s.endpoint.instance = "APP"
				return errors.Join(s.startBrowser(), s.second().Crash())
			},
			failOver: func(ctx context.Context, s *site, gap time.Duration) error {
				port, err := s.ports.Take()
				if err = errors.Join(err, s.first().Crash()); err != nil {
					return err
				}
				defer s.browser.SetPort(port)
				return s.resume(ctx, gap, net.JoinHostPort(s.first().Host(), strconv.Itoa(port)))
			},
		},
	}
}

func exchangeRoles(ctx context.Context, s *site, gap time.Duration) error {
	s.pair.Suspend()
	rig.Sleep(ctx, gap)
	s.pair.Promote()
	return nil
}
