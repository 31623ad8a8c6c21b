package idle

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// epollSet is an epoll instance that the Go runtime's poller waits for. A goroutine blocked in
// epoll_wait would instead hold a processor until the scheduler's monitor notices.
type epollSet struct {
	file *os.File
	raw  syscall.RawConn
	fd   int // -1 once the set is closed

	// These fields hold the arguments and results of the wait method. As local
	// variables they would be allocated for each call.
	events []syscall.EpollEvent
	n      int
	err    error
	poll   func(fd uintptr) bool // tryWait as a method value, allocated once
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
	s.poll = s.tryWait
	if s.raw, err = s.file.SyscallConn(); err != nil {
		_ = s.file.Close()
		return nil, fmt.Errorf("epoll: %w", err)
	}
	return s, nil
}

// control is epoll_ctl: it changes which events of a descriptor the set waits for. It
// fails once the set is closed, and must not run concurrently with close.
func (s *epollSet) control(op, fd int, event *syscall.EpollEvent) error {
	return syscall.EpollCtl(s.fd, op, fd, event)
}

// wait waits for at least one event. It fails once the set is closed. Only one goroutine calls it.
func (s *epollSet) wait(events []syscall.EpollEvent) (int, error) {
	s.events = events
	if closed := s.raw.Read(s.poll); closed != nil {
		return 0, closed
	}
	return s.n, s.err
}

func (s *epollSet) tryWait(set uintptr) (done bool) {
	for {
		s.n, s.err = syscall.EpollWait(int(set), s.events, 0)
		if !errors.Is(s.err, syscall.EINTR) {
			return s.n > 0 || s.err != nil
		}
	}
}

// close closes the set, which ends a wait in progress.
func (s *epollSet) close() error {
	s.fd = -1
	return s.file.Close()
}
