package bucket

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/sandbox"
)

// A host name leaves a server whose connections are all leased and silent.
func TestFullPoolFollowsAMovedName(t *testing.T) {
	t.Parallel()
	const limit, oldIP, newIP = 2, "127.0.0.61", "127.0.0.62"
	for _, name := range []string{"other", "same"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := func(address, name string) *sandbox.Server {
				s, err := sandbox.Start(sandbox.Options{Addr: address, ServerName: name, Databases: []string{"db"}, Logins: map[string]sandbox.Login{"u": {Password: "p"}}})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = s.Close() })
				return s
			}
			old := start(oldIP+":0", "same")
			_, port, _ := net.SplitHostPort(old.Addr().String())
			next := start(newIP+":"+port, name)
			var ip atomic.Value
			ip.Store(oldIP)
			r := newRig(t, Settings{Limit: limit}, QueueSettings{Timeout: time.Hour, MaxSize: 10}, func(c *Config) {
				c.dial = backend.Dial
				c.close = (*backend.Conn).Close
				c.Target = &backend.Target{
					Address: "db.test:" + port, SkipResetCheck: true, DeadServerTimeout: 500 * time.Millisecond,
					LookupHost: func(context.Context, string) ([]string, error) { return []string{ip.Load().(string)}, nil },
				}
			})
			defer r.end()
			ask := func() *sess {
				s := r.session(8)
				s.ask("u", "p")
				return s
			}
			served := func(s *sess) *sess {
				if g := s.wait(); g.Err != nil {
					t.Fatal(g.Err)
				}
				return s
			}
			holders := []*sess{served(ask()), served(ask())}
			ip.Store(newIP)
			r.metrics.Gauges.Census.Load().Resolved("db.test", []string{newIP}, []string{oldIP}) // skips the confirming lookups
			first, second := ask(), ask()
			if name == "same" {
				testwait.Until(t, "the scout has come and gone", func() bool { return next.TotalLogins() == 1 && next.Stats().Connections == 0 })
				if len(first.grants)+len(second.grants) > 0 {
					t.Fatal("a request was answered although the server is full")
				}
			} else {
				served(first)
				served(second)
			}
			for _, s := range holders {
				if !s.lease.Conn.Alive() {
					t.Error("a connection in use was closed")
				}
				s.release(Broken)
			}
			if name == "same" {
				served(first)
				served(second)
			}
		})
	}
}
