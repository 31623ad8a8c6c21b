package main

import (
	"context"
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// sourceAddresses is the number of loopback addresses that clients connect from. Linux searches for a
// free port linearly, which gets slow once half of the ports between two addresses are in use. The
// number is prime, so that the clients of each node use all addresses.
const sourceAddresses = 61

// dial opens the socket of a client. It sends no keep-alive probes, because the node does.
func dial(ctx context.Context, address string, client int) (net.Conn, error) {
	d := net.Dialer{
		KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+client%sourceAddresses))},
		Control: func(_, _ string, raw syscall.RawConn) (err error) {
			// Let connect choose the port, so that connections to different nodes can share it.
			failed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) })
			return errors.Join(failed, err)
		},
	}
	return d.DialContext(ctx, "tcp", address)
}

// isQuiet reports whether a socket is open and has nothing to read.
func isQuiet(c net.Conn) (quiet bool) {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		_, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		quiet = errors.Is(err, unix.EAGAIN)
	})
	return quiet && err == nil
}
