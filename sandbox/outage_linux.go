package sandbox

import (
	"errors"
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// dropPackets attaches a filter that discards everything a socket receives. On a
// listener it also discards the packets of connections that no longer exist,
// which the kernel would answer with RST.
func dropPackets(socket any) error {
	return control(socket, func(fd int) error {
		drop := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &drop})
	})
}

// holdSilently makes a socket discard incoming packets, and returns a duplicate of its file
// descriptor. The duplicate keeps the socket open, so the caller can close the original without
// sending a FIN. Closing the duplicate sends an RST.
func holdSilently(socket any) (held io.Closer, err error) {
	if err := dropPackets(socket); err != nil {
		return nil, err
	}
	err = control(socket, func(fd int) error {
		err := errors.Join(
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0),
			unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
		if err != nil {
			return err
		}
		dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err == nil {
			held = os.NewFile(uintptr(dup), "vanished connection")
		}
		return err
	})
	return held, err
}

func control(socket any, do func(fd int) error) error {
	sc, ok := socket.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = do(int(fd)) })
	return errors.Join(err, failed)
}
