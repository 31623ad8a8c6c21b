package handover

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// An early call waits for the end of the start.
func TestCallsWaitForAStartingProcess(t *testing.T) {
	for outcome, want := range map[string]error{"succeeds": nil, "fails": ErrClosed} {
		t.Run("the start "+outcome, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				old, next := NewLink(near), NewLink(far)
				defer old.Close()
				defer next.Close()
				called, stepped := make(chan error, 1), make(chan error, 1)
				go func() { called <- old.Call(t.Context(), "status", nil, nil) }()
				go func() { stepped <- old.Step(t.Context(), "prepare", nil) }()
				done, err := next.Await(t.Context(), "prepare", nil)
				if err != nil {
					t.Fatal(err)
				}
				done(nil)
				synctest.Wait()
				var handled atomic.Bool
				Handle(next, "status", func(context.Context, any) (any, error) {
					handled.Store(true)
					return nil, nil
				})
				if len(called) > 0 || len(stepped) == 0 {
					t.Fatalf("during the start, %d calls and %d steps have returned", len(called), len(stepped))
				}

				if want == nil {
					next.Serve()
				} else {
					next.Close()
				}
				if err := <-called; !errors.Is(err, want) || handled.Load() != (want == nil) {
					t.Errorf("the call returned %v; its handler ran: %v", err, handled.Load())
				}
			})
		})
	}
}

func TestNotificationsBeforeServeAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		old, next := NewLink(near), NewLink(far)
		defer old.Close()
		defer next.Close()
		received := make(chan string, 2)
		Handle(next, "hint", func(_ context.Context, text string) (any, error) {
			received <- text
			return nil, nil
		})
		old.Notify("hint", "early")
		synctest.Wait()
		next.Serve()
		old.Notify("hint", "late")
		synctest.Wait()
		if count, first := len(received), <-received; count != 1 || first != "late" {
			t.Errorf("%d notifications were handled, first %q", count, first)
		}
	})
}
