//go:build unix

package descriptors

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Pair returns both ends of a connection: one to use, and one for another process.
func Pair() (near *net.UnixConn, far int, err error) {
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, -1, os.NewSyscallError("socketpair", err)
	}
	if near, err = UnixConn(fds[0]); err != nil {
		Close(fds[1])
		return nil, -1, err
	}
	return near, fds[1], nil
}

// Duplicate returns another descriptor of c's socket, which stays valid if c is closed.
func Duplicate(c net.Conn) (fd int, err error) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return -1, errors.New("not a socket")
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return -1, err
	}
	closed := raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(closed, os.NewSyscallError("fcntl", err)); err != nil {
		return -1, err
	}
	return fd, nil
}

// Close closes descriptors. A connection stays open while any process has a descriptor of it.
func Close(fds ...int) {
	for _, fd := range fds {
		_ = syscall.Close(fd)
	}
}

// Write sends all of b, and attaches copies of fds to its first byte.
func Write(c *net.UnixConn, b []byte, fds []int) error {
	if len(fds) > Max {
		return fmt.Errorf("too many sockets in one message: %d", len(fds))
	}
	var rights []byte
	if len(fds) > 0 {
		rights = syscall.UnixRights(fds...)
	}
	n, _, err := c.WriteMsgUnix(b, rights, nil)
	if err == nil && n < len(b) {
		_, err = c.Write(b[n:])
	}
	return err
}

// Read fills b, and returns the descriptors that were attached to its first byte. The caller owns them.
// A process that is at its limit of descriptors receives fewer than were sent.
func Read(c *net.UnixConn, b []byte) (fds []int, err error) {
	control := make([]byte, syscall.CmsgSpace(4*Max))
	n, controlLen, _, _, err := c.ReadMsgUnix(b, control)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:controlLen])
	for i := range messages {
		some, bad := syscall.ParseUnixRights(&messages[i])
		fds = append(fds, some...)
		err = errors.Join(err, bad)
	}
	if err == nil {
		_, err = io.ReadFull(c, b[n:])
	}
	if err != nil {
		Close(fds...)
		return nil, err
	}
	return fds, nil
}

// PeerClosed reports, without reading, whether all descriptors of c's other end are closed.
func PeerClosed(c *net.UnixConn) (closed bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		p := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, err := unix.Poll(p, 0)
		closed = err == nil && p[0].Revents&unix.POLLHUP != 0
	})
	return closed
}
