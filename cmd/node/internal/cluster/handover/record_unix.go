//go:build unix

package handover

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
)

// Available returns why this system cannot upgrade a node in place, or nil.
func Available() error { return nil }

const (
	recordSize     = 1024
	maxDescriptors = 128
)

func (r record) write(c *net.UnixConn) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if len(b) > recordSize || len(r.fds) > maxDescriptors {
		return fmt.Errorf("too many sockets to hand over: %d", len(r.fds))
	}
	b = append(b, bytes.Repeat([]byte{' '}, recordSize-len(b))...)
	var rights []byte
	if len(r.fds) > 0 {
		rights = syscall.UnixRights(r.fds...)
	}
	n, _, err := c.WriteMsgUnix(b, rights, nil)
	if err == nil && n < len(b) {
		_, err = c.Write(b[n:])
	}
	return err
}

// readRecord reads the next record. The caller owns its descriptors.
func readRecord(c *net.UnixConn) (r record, err error) {
	b, control := make([]byte, recordSize), make([]byte, syscall.CmsgSpace(4*maxDescriptors))
	n, controlLen, _, _, err := c.ReadMsgUnix(b, control)
	if err != nil {
		return r, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:controlLen])
	for i := range messages {
		fds, bad := syscall.ParseUnixRights(&messages[i])
		r.fds, err = append(r.fds, fds...), errors.Join(err, bad)
	}
	if err == nil {
		_, err = io.ReadFull(c, b[n:])
	}
	if err == nil {
		err = json.Unmarshal(b, &r)
	}
	if err != nil {
		r.closeDescriptors()
		return record{}, err
	}
	return r, nil
}

func (r record) closeDescriptors() {
	for _, fd := range r.fds {
		_ = syscall.Close(fd)
	}
}

// socketPair returns both ends of a connection: one to use, and one for another process.
func socketPair() (near *net.UnixConn, far *os.File, err error) {
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	far = os.NewFile(uintptr(fds[1]), "handover")
	if near, err = unixConn(os.NewFile(uintptr(fds[0]), "handover")); err != nil {
		far.Close()
		return nil, nil, err
	}
	return near, far, nil
}
