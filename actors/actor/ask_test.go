package actor

import (
	"errors"
	"runtime"
	"sync"
	"testing"
)

// question is the message that these tests pass to Ask.
type question struct {
	add    int
	answer *int
}

func TestAsk(t *testing.T) {
	s := NewSystem()
	sum := 0
	ref := spawn(s, func(_ *Context[question], q question) {
		sum += q.add
		*q.answer = sum
	})
	var wg sync.WaitGroup
	for range 8 { // concurrent callers, so that some find the actor busy
		wg.Go(func() {
			last := 0
			for range 1000 {
				got := 0
				if err := ref.Ask(question{1, &got}); err != nil || got <= last {
					t.Errorf("got %d after %d, %v", got, last, err)
					return
				}
				last = got
			}
		})
	}
	wg.Wait()
	if info, _ := s.Look(ref.ID()); sum != 8000 || info.BusyFor != 0 {
		t.Errorf("%d questions were answered: %+v", sum, info)
	}
	shutdown(t, s)
	if err := ref.Ask(question{}); !errors.Is(err, ErrStopped) {
		t.Errorf("after the stop: %v", err)
	}
	if err := (Ref[int]{}).Ask(1); !errors.Is(err, ErrStopped) {
		t.Errorf("zero Ref: %v", err)
	}
}

// A busy actor handles an Ask next, ahead of its mailbox, and the Ask fails if the
// actor stops instead.
func TestAskABusyActor(t *testing.T) {
	for _, stops := range []bool{false, true} {
		s := NewSystem()
		g := newGate()
		ref := g.spawn(s)
		for m := 1; m <= 2; m++ {
			if err := ref.Tell(m); err != nil {
				t.Fatal(err)
			}
		}
		<-g.entered
		answer := make(chan error)
		go func() { answer <- ref.Ask(3) }()
		for waits := false; !waits; runtime.Gosched() {
			ref.cell.mu.Lock()
			waits = ref.cell.control != nil
			ref.cell.mu.Unlock()
		}
		if stops {
			ref.Stop(nil)
			g.open <- struct{}{}
			if err := <-answer; !errors.Is(err, ErrStopped) {
				t.Errorf("of one that stopped: %v", err)
			}
		} else {
			g.open <- struct{}{}
			if m := <-g.entered; m != 3 {
				t.Errorf("%d was handled next", m)
			}
			g.open <- struct{}{}
			if err := <-answer; err != nil {
				t.Error(err)
			}
			<-g.entered
			g.open <- struct{}{}
		}
		shutdown(t, s)
	}
}

// A panic in the handler stops the actor. It does not reach the caller of Ask,
// whose goroutine runs the handler.
func TestAskPanics(t *testing.T) {
	s := NewSystem()
	ref := spawn(s, func(*Context[int], int) { panic("bad") })
	if err := ref.Ask(1); !errors.Is(err, ErrStopped) {
		t.Errorf("got %v", err)
	}
	awaitStop(t, ref)
	shutdown(t, s)
}
