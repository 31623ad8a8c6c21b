package backend

import (
	"net"
	"sync"
	"testing"
)

func TestOnCloseRunsOnce(t *testing.T) {
	for name, use := range map[string]func(c *Conn, register func()){
		"close":        func(c *Conn, register func()) { register(); c.Close() },
		"abort":        func(c *Conn, register func()) { register(); c.Abort() },
		"both":         func(c *Conn, register func()) { register(); c.Abort(); c.Close() },
		"closed first": func(c *Conn, register func()) { c.Abort(); register() },
		"concurrently": func(c *Conn, register func()) {
			var all sync.WaitGroup
			all.Go(c.Abort)
			all.Go(register)
			all.Go(c.Close)
			all.Wait()
		},
	} {
		ours, _ := net.Pipe()
		c, calls := &Conn{Net: ours}, 0
		use(c, func() { c.OnClose(func() { calls++ }) })
		if calls != 1 {
			t.Errorf("%s: the callback ran %d times", name, calls)
		}
	}
}
