package rig

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// DefaultServerKeepAlive is the time within which the rig's servers drop the connection of an
// unreachable client, even on a busy machine. Nodes get the same value as pool.server_keep_alive.
//
// SQL Server on Windows takes ten times as long. It sends ten keep-alive probes after 30 s of
// silence, and stops retransmitting after about 20 s.
const DefaultServerKeepAlive = 4 * time.Second

// tcpTimeouts holds the TCP timeouts with which a server detects a dead peer.
type tcpTimeouts struct{ idle, probe, retransmit time.Duration }

// tcpTimeoutsFor returns timeouts that drop a dead connection within keepAlive.
func tcpTimeoutsFor(keepAlive time.Duration) tcpTimeouts {
	return tcpTimeouts{idle: keepAlive / 2, probe: keepAlive / 4, retransmit: keepAlive * 5 / 8}
}

// listen returns the servers' listener settings, which accepted connections inherit.
func (p tcpTimeouts) listen() *net.ListenConfig {
	return &net.ListenConfig{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: p.idle, Interval: p.probe, Count: 1},
		Control: func(_, _ string, c syscall.RawConn) error {
			var failed error
			err := c.Control(func(fd uintptr) {
				failed = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(p.retransmit.Milliseconds()))
			})
			if err == nil {
				err = failed
			}
			return err
		},
	}
}
