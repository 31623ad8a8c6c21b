package actor

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestReplyTo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSystem()
		got := make(chan string, 1)
		asker := spawn(s, func(_ *Context[string], m string) { got <- m })
		reply := ReplyTo(asker, func(n int) string { return string(rune('a' + n)) })
		if err := reply(2); err != nil {
			t.Fatal(err)
		}
		if m := <-got; m != "c" {
			t.Errorf("received %q", m)
		}
		shutdown(t, s)
		if err := reply(3); !errors.Is(err, ErrStopped) {
			t.Errorf("reply to a stopped actor: %v", err)
		}
	})
}

// governor grants permits to waiters in FIFO order. An undelivered grant goes to the next waiter.
type governor struct {
	free    int
	waiting []Reply[int]
	refused int
}

type governorMsg interface{ governorMsg() }

type acquire struct{ reply Reply[int] }

type giveBack struct{}

func (acquire) governorMsg()  {}
func (giveBack) governorMsg() {}

func (g *governor) Receive(_ *Context[governorMsg], m governorMsg) {
	switch m := m.(type) {
	case acquire:
		g.waiting = append(g.waiting, m.reply)
	case giveBack:
		g.free++
	}
	for g.free > 0 && len(g.waiting) > 0 {
		next := g.waiting[0]
		g.waiting = g.waiting[1:]
		if next(1) == nil {
			g.free--
		} else {
			g.refused++
		}
	}
}

// permit is a grant to a client. It is returned if the client stops without reading it.
type permit struct{ unread func() }

func (p permit) Discarded() { p.unread() }

// TestNoGrantIsLost lets 4000 clients compete for 50 permits while they are being stopped, in real time.
// At the end every permit must have been returned, and the governor's and clients' counts must agree.
func TestNoGrantIsLost(t *testing.T) {
	const clients, permits = 4000, 50
	s := NewSystem()
	g := &governor{free: permits}
	ref := Spawn(s, "governor", func() Actor[governorMsg] { return g }, With(Mailbox(3*clients)))
	tell := func(m governorMsg) {
		if err := ref.Tell(m); err != nil {
			t.Error(err)
		}
	}
	var read, unread, held, most atomic.Int64
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(i), 1))
			client := spawn(s, func(c *Context[permit], _ permit) {
				read.Add(1)
				if n := held.Add(1); n > most.Load() {
					most.Store(n)
				}
				held.Add(-1)
				tell(giveBack{})
				c.Stop(nil)
			})
			p := permit{func() { unread.Add(1); tell(giveBack{}) }}
			tell(acquire{ReplyTo(client, func(int) permit { return p })})
			left := time.AfterFunc(time.Duration(rnd.IntN(3000))*time.Microsecond, func() { client.Stop(nil) })
			defer left.Stop()
			<-client.Done()
		})
	}
	wg.Wait()
	// The mailbox is FIFO, so this reply proves that all earlier messages were handled.
	last := make(chan int, 1)
	tell(acquire{func(n int) error { last <- n; return nil }})
	select {
	case <-last:
	case <-timeoutContext(t).Done():
		t.Error("no permit left")
	}
	shutdown(t, s)
	if g.free != permits-1 || len(g.waiting) != 0 || most.Load() > permits {
		t.Errorf("%d permits and %d waiters at the end, want %d and 0; %d held at most",
			g.free, len(g.waiting), permits-1, most.Load())
	}
	if n := read.Load() + unread.Load() + int64(g.refused); n != clients {
		t.Errorf("%d grants read, %d not read, %d refused; want %d in all", read.Load(), unread.Load(), g.refused, clients)
	}
	t.Logf("%d read their permit, %d did not, %d grants refused", read.Load(), unread.Load(), g.refused)
}

// Each Inspect that races with a stop returns either a result or ErrStopped.
func TestLooksRaceTheStop(t *testing.T) {
	for range 200 {
		s := NewSystem()
		ref := Spawn(s, "test", func() Actor[int] { return &inspectableCounter{n: 3} }, nil)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				if v, err := s.Inspect(timeoutContext(t), ref.ID()); (err != nil || v != 3) && !errors.Is(err, ErrStopped) {
					t.Error(v, err)
				}
			})
		}
		wg.Go(func() { ref.Stop(nil) })
		wg.Wait()
		awaitStop(t, ref)
	}
}

// An Inspect that arrives in the pause before a restart is handled by the new instance.
func TestLookDuringTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSystem()
		instance := 0
		type inspectable struct {
			*script[int]
			Inspector
		}
		ref := Spawn(s, "test", func() Actor[int] {
			instance++
			me := instance
			return inspectable{&script[int]{receive: func(*Context[int], int) { panic("first instance") }}, inspectFunc(func() any { return me })}
		}, With(Restart(1, 0, time.Second)))
		_ = ref.Tell(1)
		synctest.Wait()
		begin := time.Now()
		if v, err := s.Inspect(context.Background(), ref.ID()); v != 2 || err != nil || time.Since(begin) != time.Second {
			t.Errorf("%v, %v after %v; want an answer of instance 2", v, err, time.Since(begin))
		}
		shutdown(t, s)
	})
}
