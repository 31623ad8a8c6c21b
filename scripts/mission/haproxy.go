package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"sluice.internal/sluice.git/scripts/rig"
)

const haproxyConfig = `global
  maxconn %d
defaults
  mode tcp
  timeout connect 5s
  timeout client 10m
  timeout server 10m
listen server
  bind %s
  server backend %s
`

// startHAProxy starts HAProxy in TCP mode, with room for the given number of clients, and returns its address.
func startHAProxy(ctx context.Context, dir, server string, clients int) (p *rig.Process, address string, err error) {
	port, err := rig.NewPortPicker().Take()
	if err != nil {
		return nil, "", err
	}
	address, file := fmt.Sprint("127.0.0.1:", port), filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxyConfig, clients, address, server), 0o600); err != nil {
		return nil, "", err
	}
	if p, err = rig.StartProcess("haproxy", filepath.Join(dir, "haproxy.log"), []string{"haproxy", "-db", "-f", file}); err != nil {
		return nil, "", err
	}
	if err := p.AwaitReady(ctx, nodeStopTimeout, func() bool {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return err == nil && c.Close() == nil
	}); err != nil {
		return nil, "", errors.Join(err, p.End(syscall.SIGTERM, nodeStopTimeout))
	}
	return p, address, nil
}
