package handover

import (
	"errors"
	"net"
	"os"
	"slices"
	"syscall"

	"sluice.internal/sluice.git/cluster/handover/passing"
	"sluice.internal/sluice.git/internal/platform/descriptors"
)

// eventAttach is the only record on an AttachSocket. It carries two sockets: one for a Link, and one for passing
// clients.
const eventAttach = "attach"

// AttachSocket is a Unix socket to a previous process. Each upgrade passes it on, so that the new process can
// connect to a process that did not start it.
type AttachSocket struct{ conn *net.UnixConn }

// Close closes this process's copy of the socket. a may be nil.
func (a *AttachSocket) Close() {
	if a != nil {
		a.conn.Close()
	}
}

// Attach connects this process to the previous process at the other end of a. There, Accept returns a Successor and
// the given name. If that process has ended or does not accept, the returned link ends.
func (a *AttachSocket) Attach(name string) (*Connection, error) {
	link, farLink, err := descriptors.Pair()
	if err != nil {
		return nil, err
	}
	defer descriptors.Close(farLink)
	clients, farClients, err := descriptors.Pair()
	if err != nil {
		link.Close()
		return nil, err
	}
	defer descriptors.Close(farClients)
	r := record{Event: eventAttach, PID: os.Getpid(), Name: name, Passing: []int{passing.Version}, fds: []int{farLink, farClients}}
	if err := r.write(a.conn); err != nil && !passing.Ended(err) {
		link.Close()
		clients.Close()
		return nil, err
	}
	return &Connection{Link: NewLink(link), Clients: clients, AttachSocket: a}, nil
}

// ErrNoAttach means that no further process can attach.
var ErrNoAttach = errors.New("the attach socket is closed")

// Accept waits until the new process of a later upgrade attaches to this one. After an error other than
// ErrNoAttach, it may be called again.
func (s *Successor) Accept() (later *Successor, name string, err error) {
	r, err := readRecord(s.attachConn)
	if err != nil {
		return nil, "", errors.Join(ErrNoAttach, err)
	}
	if r.Event != eventAttach || r.PID <= 0 || len(r.fds) < 2 {
		r.closeDescriptors()
		return nil, "", syscall.EPROTO
	}
	descriptors.Close(r.fds[2:]...) // a later version may send more
	later = new(Successor)
	link, linkErr := descriptors.UnixConn(r.fds[0])
	if linkErr == nil {
		later.Link = NewLink(link)
	}
	if slices.Contains(r.Passing, passing.Version) {
		later.Clients, err = descriptors.UnixConn(r.fds[1])
	} else {
		descriptors.Close(r.fds[1])
	}
	if err = errors.Join(err, linkErr); err == nil {
		later.Process, err = os.FindProcess(r.PID)
	}
	if err != nil {
		later.Close()
		return nil, "", err
	}
	return later, r.Name, nil
}

// StopAccepting makes Accept return. It is separate from Close, because later processes can still attach after the
// process that s represents has ended.
func (s *Successor) StopAccepting() {
	if s.attachConn != nil {
		s.attachConn.Close()
	}
}

// addAttachSockets adds the AttachSocket of each earlier process to a reply, and then a new one for this process.
// The caller must close the descriptors that were added, even after an error.
func (s *Successor) addAttachSockets(reply *record, earlier []*AttachSocket) error {
	for _, a := range earlier {
		fd, err := descriptors.Duplicate(a.conn)
		if err != nil {
			return err
		}
		reply.fds = append(reply.fds, fd)
	}
	near, far, err := descriptors.Pair()
	if err != nil {
		return err
	}
	s.attachConn = near
	reply.fds = append(reply.fds, far)
	reply.Attach = len(earlier) + 1
	return nil
}
