// Package descriptors sends sockets to another process, over a Unix socket. Child processes inherit
// none of the descriptors that it returns. On Windows, its functions fail.
package descriptors

import (
	"errors"
	"net"
	"os"
)

// Max is the most descriptors that one message carries. Linux allows 253.
const Max = 128

// Conn turns a descriptor into a connection. It closes fd, even if it fails.
func Conn(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "socket")
	defer f.Close()
	return net.FileConn(f)
}

// UnixConn is Conn for a descriptor that must be a Unix socket.
func UnixConn(fd int) (*net.UnixConn, error) {
	c, err := Conn(fd)
	if err != nil {
		return nil, err
	}
	u, ok := c.(*net.UnixConn)
	if !ok {
		c.Close()
		return nil, errors.New("not a Unix socket")
	}
	return u, nil
}
