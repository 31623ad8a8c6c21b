package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"sluice.internal/sluice.git/scripts/load"
	"sluice.internal/sluice.git/scripts/rig"
)

// database is the database of the rig's first bucket.
const database = "app1"

// loginTime is how long the servers take for a login.
const loginTime = 20 * time.Millisecond

// site is the servers of one trial, and the node in front of them if it has one.
type site struct {
	dir      string
	ports    *rig.PortPicker
	pair     *rig.Pair
	dns      *rig.DNS // nil: the servers are known by address
	browser  *rig.Browser
	endpoint endpoint      // address of the servers
	node     *rig.Launcher // nil: a direct connection
	closers  []func() error
}

func (s *site) first() *rig.Server  { return s.pair.Servers[0] }
func (s *site) second() *rig.Server { return s.pair.Servers[1] }

// start starts the servers. Each has its own loopback address. The caller calls
// close even after an error.
func (s *site) start(ctx context.Context, k kind, mirrorPort int) (err error) {
	if k.dns {
		if s.dns, err = rig.StartDNS(rig.LoopbackHost(), s.dir); err != nil {
			return err
		}
		s.closers = append(s.closers, s.dns.Close)
	}
	port := mirrorPort
	if !k.mirrored || port == 0 {
		if port, err = s.ports.Take(); err != nil {
			return err
		}
	}
	s.pair, err = rig.StartPair(ctx, rig.Options{LoginDelay: loginTime, Prepare: createTable}, rig.PairOptions{
		Hosts: [2]string{rig.LoopbackHost(), rig.LoopbackHost()}, Port: port, Mirrored: k.mirrored, DNS: s.dns,
	})
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.pair.Close)
	if s.endpoint = (endpoint{host: s.first().Host(), port: port}); k.dns {
		s.endpoint.host = s.pair.HostName
	}
	if k.prepare == nil {
		return nil
	}
	return k.prepare(s)
}

func createTable(ctx context.Context, addr, database string) error {
	db, err := load.Open(load.Target{Addr: addr, User: rig.User, Password: rig.Password}, database)
	if err != nil {
		return err
	}
	_, err = db.ExecContext(ctx, "CREATE TABLE counter (n int NOT NULL); INSERT counter VALUES (0)")
	return errors.Join(err, db.Close())
}

func (s *site) startBrowser() (err error) {
	if s.browser, err = rig.StartBrowser(s.endpoint.host, s.endpoint.instance, s.endpoint.port); err == nil {
		s.closers = append(s.closers, s.browser.Close)
	}
	return err
}

// resume waits for gap, and then starts the second server as the primary at addr.
func (s *site) resume(ctx context.Context, gap time.Duration, addr string) error {
	rig.Sleep(ctx, gap)
	s.pair.Promote()
	return s.second().Restart(addr)
}

// startNode starts Sluice in front of the servers, and returns the endpoint that clients connect
// to. All settings that affect a failover keep their default values.
func (s *site) startNode(ctx context.Context, sluice string) (e endpoint, err error) {
	l, err := s.ports.Launcher(sluice, s.dir, "node")
	if err != nil {
		return e, err
	}
	l.Settings.Add(rig.Settings{"proxy.pooling": "transaction", "tls.mode": "off", "backend_tls.mode": "off", "log.format": "text"})
	bucket := rig.Settings{"id": "app", "host": s.endpoint.server(""), "database": database, "max_connections": 20}
	if s.endpoint.instance == "" {
		bucket.Add(rig.Settings{"host": s.endpoint.host, "port": s.endpoint.port})
	}
	l.Buckets, l.Prefix = []rig.Settings{bucket}, s.dns.Command()
	node, err := l.Launch(ctx)
	if err != nil {
		return e, err
	}
	s.node = l
	s.closers = append(s.closers, func() error { return node.End(syscall.SIGKILL, time.Minute) })
	return endpoint{host: l.Host, port: l.Ports.TDS}, nil
}

func (s *site) close() (err error) {
	for i := len(s.closers) - 1; i >= 0; i-- {
		err = errors.Join(err, s.closers[i]())
	}
	return err
}
