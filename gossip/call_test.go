package gossip

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func withCallHandler(f func(ctx context.Context, from string, request []byte) []byte) func(*LinkConfig) {
	return func(c *LinkConfig) { c.Answer = f }
}

func TestCallSizes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLinkRig(t)
		a := r.listen("a", "10.0.0.1")
		r.listen("b", "10.0.0.2", withCallHandler(func(_ context.Context, from string, request []byte) []byte {
			return append(bytes.Repeat(request, 3), from...)
		}))
		for _, size := range []int{0, 5, MaxRequest} {
			request := bytes.Repeat([]byte{7}, size)
			if got, err := a.Call(t.Context(), "b", request); err != nil || !bytes.Equal(got, append(bytes.Repeat(request, 3), 'a')) {
				t.Errorf("request of %d bytes: reply of %d, %v", size, len(got), err)
			}
		}
		if _, err := a.Call(t.Context(), "b", make([]byte, MaxRequest+1)); !errors.Is(err, errTooLarge) {
			t.Errorf("oversized request: %v", err)
		}
		if _, err := a.Call(t.Context(), "c", nil); !errors.Is(err, ErrUnknownPeer) {
			t.Errorf("unknown peer: %v", err)
		}
	})
}

func TestCallNeedsTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLinkRig(t)
		key := func(b byte) func(*LinkConfig) {
			return func(c *LinkConfig) { c.SecretKey = bytes.Repeat([]byte{b}, 16) }
		}
		var callers []string
		r.listen("b", "10.0.0.2", key(1), withCallHandler(func(_ context.Context, from string, _ []byte) []byte {
			callers = append(callers, from)
			return nil
		}))
		for _, n := range []*node{r.listen("same", "10.0.0.3", key(1)), r.listen("other", "10.0.0.4", key(2)), r.listen("none", "10.0.0.5")} {
			if _, err := n.Call(t.Context(), "b", nil); (err == nil) != (n.cfg.ID == "same") {
				t.Errorf("%s: %v", n.cfg.ID, err)
			}
		}
		synctest.Wait()
		if !slices.Equal(callers, []string{"same"}) {
			t.Errorf("answered %q", callers)
		}
	})
}

func TestPendingCallsAreBoundedAndDelayNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLinkRig(t)
		a := r.listen("a", "10.0.0.1")
		started, cancelled := make(chan struct{}), make(chan struct{})
		b := r.listen("b", "10.0.0.2", withCallHandler(func(ctx context.Context, _ string, _ []byte) []byte {
			started <- struct{}{}
			<-ctx.Done()
			cancelled <- struct{}{}
			return nil
		}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		failed := make(chan error, maxIncomingCalls)
		for range maxIncomingCalls {
			go func() {
				_, err := a.Call(ctx, "b", nil)
				failed <- err
			}()
			<-started
		}
		if _, err := a.Call(ctx, "b", nil); !errors.Is(err, errNoReply) {
			t.Errorf("one call too many: %v", err)
		}
		send(t, a, "b", "heartbeat")
		<-time.After(time.Second)
		if got := b.received(); !slices.Equal(got, []string{"a: heartbeat"}) || len(failed) > 0 {
			t.Errorf("received %q, %d calls ended", got, len(failed))
		}
		for range maxIncomingCalls {
			<-cancelled
			if err := <-failed; !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("at the deadline: %v", err)
			}
		}
	})
}

// Polls share a connection. One that cannot be used again costs a new connection, and never a call.
func TestCallsReuseTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLinkRig(t)
		var conns []net.Conn
		var answered atomic.Int32
		key := func(c *LinkConfig) { c.SecretKey = bytes.Repeat([]byte{1}, 16) }
		a := r.listen("a", "10.0.0.1", key, func(c *LinkConfig) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := dial(ctx, addr)
				conns = append(conns, conn)
				return conn, err
			}
		})
		b := r.listen("b", "10.0.0.2", key, withCallHandler(func(_ context.Context, _ string, request []byte) []byte {
			answered.Add(1)
			return request
		}))
		calls := int32(0)
		poll := func(when string, wantConns int) {
			t.Helper()
			calls++
			if got, err := a.Call(t.Context(), "b", []byte(when)); string(got) != when || len(conns) != wantConns || answered.Load() != calls {
				t.Fatalf("%s: reply %q, %v; %d connections, %d of %d calls answered", when, got, err, len(conns), answered.Load(), calls)
			}
			<-time.After(2 * time.Second)
		}
		for range 10 {
			poll("polling", 1)
		}
		conns[0].Close()
		poll("after a broken connection", 2)
		<-time.After(idleTimeout)
		if n := b.idleCallers.Load(); n != 0 || a.idleCalls.take("b") != nil {
			t.Errorf("an unused connection was kept; the peer has %d", n)
		}
		b.idleCallers.Store(maxIdleCallers) // the peer now closes after each reply, as older releases do
		poll("after a pause", 3)
		poll("after a close by the peer", 4)
	})
}
