package idle

import (
	"os"
	"syscall"
	"testing"
)

func TestEpollSet(t *testing.T) {
	s, err := newEpollSet()
	if err != nil {
		t.Fatal(err)
	}
	const pipes = 5
	events := make([]syscall.EpollEvent, 2) // the buffer is smaller than the number of pending events
	seen := make(chan int32)
	over := make(chan struct{})
	go func() {
		defer close(over)
		s.serve(events, func(e syscall.EpollEvent) { seen <- e.Pad })
	}()
	for round := range 3 {
		got := map[int32]bool{}
		var ends []*os.File
		for i := range pipes {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			ends = append(ends, r, w)
			number := int32(round*pipes + i)
			if err := s.control(syscall.EPOLL_CTL_ADD, int(r.Fd()), &syscall.EpollEvent{Events: syscall.EPOLLIN | syscall.EPOLLONESHOT, Pad: number}); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Write([]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		for range pipes {
			got[<-seen] = true
		}
		if len(got) != pipes {
			t.Errorf("round %d: events of %v", round, got)
		}
		for _, f := range ends {
			_ = f.Close()
		}
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	<-over
	if s.control(syscall.EPOLL_CTL_ADD, 0, &syscall.EpollEvent{}) == nil {
		t.Error("a closed set takes a descriptor")
	}
}
