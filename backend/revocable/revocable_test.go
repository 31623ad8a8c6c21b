package revocable

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRevokeInterruptsUsersAndKeepsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer ours.Close()
		defer theirs.Close()
		c := New(ours)
		var users sync.WaitGroup
		for name, call := range map[string]func([]byte) (int, error){"Read": c.Read, "Write": c.Write} {
			users.Go(func() {
				for _, when := range []string{"pending", "later"} {
					if _, err := call(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
						t.Errorf("a %s %s returned %v", when, name, err)
					}
				}
			})
		}
		synctest.Wait()
		c.Revoke()
		users.Wait()
		past := time.Unix(1, 0)
		for i, err := range []error{c.SetDeadline(past), c.SetReadDeadline(past), c.SetWriteDeadline(past), c.Close()} {
			if !errors.Is(err, net.ErrClosed) {
				t.Errorf("call %d returned %v", i, err)
			}
		}
		c.Revoke()

		go func() { _, _ = io.Copy(theirs, theirs) }()
		echo := make([]byte, 1)
		_, sent := ours.Write([]byte{7})
		if _, err := ours.Read(echo); sent != nil || err != nil || echo[0] != 7 {
			t.Errorf("the owner cannot use the connection: %v, %v, %v", sent, err, echo)
		}
	})
}

// Sessions clear deadlines all the time, which must not remove the deadline with
// which Revoke interrupts their calls.
func TestRevokeRacesWithDeadlines(t *testing.T) {
	for range 200 {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer theirs.Close()
			c := New(ours)
			go c.Revoke()
			_ = c.SetReadDeadline(time.Time{})
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
				t.Errorf("Read returned %v", err)
			}
		})
	}
}

func TestSinceRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		c := New(ours)
		time.AfterFunc(time.Minute, func() { _, _ = theirs.Write([]byte{1}) })
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		_ = c.SetReadDeadline(time.Now().Add(3 * time.Second))
		if _, err := c.Read(make([]byte, 1)); err == nil || c.SinceRead() != 3*time.Second {
			t.Errorf("after %v, the last data is %v old, want 3s", err, c.SinceRead())
		}
	})
}
