package handover

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"

	"sluice.internal/sluice.git/internal/platform/descriptors"
	"sluice.internal/sluice.git/internal/platform/sockets"
)

// record is a message that can carry file descriptors. It has a fixed size, so that a reader never
// consumes the descriptors of the next one.
type record struct {
	Event   string `json:"event"`
	Version int    `json:"version,omitempty"`
	PID     int    `json:"pid,omitempty"`
	// Systemd reports for each attached listening socket whether systemd holds it too.
	Systemd []bool `json:"systemd,omitempty"`
	// Passing lists versions of the protocol that passes clients. A hello has all that the new process supports.
	// The reply has the chosen version, if any, and its last descriptor is then the socket for passing clients.
	Passing []int `json:"passing,omitempty"`
	// Attach is 1 in a hello, because 0.20.0 sends no AttachSocket otherwise. In the reply, it is the number of such
	// sockets. They follow the listening sockets, and the old process's own is the last.
	Attach int `json:"attach,omitempty"`
	// Name identifies a process that attaches.
	Name string `json:"name,omitempty"`

	fds []int
}

const recordSize = 1024

func (r record) write(c *net.UnixConn) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(b) > recordSize || len(r.fds) > descriptors.Max {
		return fmt.Errorf("too many sockets to hand over: %d", len(r.fds))
	}
	return descriptors.Write(c, append(b, bytes.Repeat([]byte{' '}, recordSize-len(b))...), r.fds)
}

// readRecord reads the next record. The caller owns its descriptors.
func readRecord(c *net.UnixConn) (r record, err error) {
	b := make([]byte, recordSize)
	if r.fds, err = descriptors.Read(c, b); err != nil {
		return r, err
	}
	if err := json.Unmarshal(b, &r); err != nil {
		r.closeDescriptors()
		return record{}, err
	}
	return r, nil
}

func (r record) closeDescriptors() { descriptors.Close(r.fds...) }

// withSockets returns r with the listening sockets of s attached. They must stay open until r is
// written.
func (r record) withSockets(s *sockets.Sockets) record {
	fds, systemd := s.Descriptors()
	r.fds, r.Systemd = append(r.fds, fds...), systemd
	return r
}
