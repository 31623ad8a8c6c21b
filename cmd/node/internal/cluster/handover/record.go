package handover

import (
	"errors"
	"net"
	"os"

	"sluice.internal/sluice.git/cmd/node/internal/platform/sockets"
)

// record is a message that can carry file descriptors. It has a fixed size, so that a reader never
// consumes the descriptors of the next one.
type record struct {
	Event   string `json:"event"`
	Version int    `json:"version,omitempty"`
	PID     int    `json:"pid,omitempty"`
	// Systemd reports for each attached listening socket whether systemd holds it too.
	Systemd []bool `json:"systemd,omitempty"`

	fds []int
}

// withSockets returns r with the listening sockets of s attached. They must stay open until r is
// written.
func (r record) withSockets(s *sockets.Sockets) record {
	fds, systemd := s.Descriptors()
	r.fds, r.Systemd = append(r.fds, fds...), systemd
	return r
}

// unixConn turns a file into a connection that child processes do not inherit, and closes the file.
func unixConn(f *os.File) (*net.UnixConn, error) {
	defer f.Close()
	c, err := net.FileConn(f)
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
