package idle

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"
)

// epollSet is an epoll instance that the Go runtime's poller waits for. A goroutine blocked in
// epoll_wait would instead hold a processor until the scheduler's monitor notices.
//
// None of its system calls blocks, so they are raw. An ordinary one would wake the monitor's thread.
type epollSet struct {
	file *os.File
	raw  syscall.RawConn
	fd   int // -1 once the set is closed
}

func newEpollSet() (*epollSet, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll: %w", err)
	}
	if err := syscall.SetNonblock(fd, true); err != nil { // with a blocking descriptor, each wait would occupy a thread
		_ = syscall.Close(fd)
		return nil, fmt.Errorf("epoll: %w", err)
	}
	s := &epollSet{file: os.NewFile(uintptr(fd), "epoll"), fd: fd}
	if s.raw, err = s.file.SyscallConn(); err != nil {
		_ = s.file.Close()
		return nil, fmt.Errorf("epoll: %w", err)
	}
	return s, nil
}

// control is epoll_ctl: it changes which events of a descriptor the set waits for. It fails once the
// set is closed, and must not run concurrently with close.
func (s *epollSet) control(op, fd int, event *syscall.EpollEvent) error {
	return syscall.EpollCtl(s.fd, op, fd, event)
}

// serve passes each event to f, until the set is closed. It stays within one Read, because each new
// Read would begin with a system call that finds nothing.
func (s *epollSet) serve(events []syscall.EpollEvent, f func(syscall.EpollEvent)) {
	_ = s.raw.Read(func(set uintptr) (done bool) {
		for {
			n, _, no := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, set, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0)
			switch no {
			case 0:
			case syscall.EINTR:
				continue
			default:
				return true
			}
			for _, e := range events[:n] {
				f(e)
			}
			if int(n) < len(events) {
				return false
			}
		}
	})
}

// close closes the set, and waits for serve to return.
func (s *epollSet) close() error {
	s.fd = -1
	return s.file.Close()
}
