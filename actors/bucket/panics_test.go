package bucket

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/panics"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

func TestPanicInALoginOrCleaningFreesItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reporter := &panics.Reporter{Log: slog.New(slog.DiscardHandler)}
		var cleaned atomic.Bool
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: time.Minute, MaxSize: 9}, func(c *Config) {
			dial, clean := c.dial, c.clean
			c.Panics = reporter
			c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
				if k.Database == "bug" {
					panic("bug")
				}
				return dial(ctx, to, l, k)
			}
			c.clean = func(ctx context.Context, conn *backend.Conn) error {
				if !cleaned.Swap(true) {
					panic("bug")
				}
				return clean(ctx, conn)
			}
		})
		defer r.end()
		s := r.session(4)
		s.askIn("bug", "a", "right")
		if g := s.wait(); !causedBy(g.Err, refusal.Internal) {
			t.Errorf("the login got %v", g.Err)
		}
		if failure := r.metrics.Gauges.Failure.Load(); failure != nil {
			t.Errorf("the server counts as failed: %s", *failure)
		}
		s.askIn("db", "a", "right")
		if g := s.wait(); g.Err != nil {
			t.Fatal(g.Err)
		}
		s.release(Used)
		r.logIn("db")
		if logins, most := r.srv.logins.Load(), r.srv.most.Load(); logins != 2 || most != 1 {
			t.Errorf("%d logins, and up to %d connections; want the cleaned one replaced within the limit", logins, most)
		}
		if n := reporter.Counts()["server_login"]; n != 2 {
			t.Errorf("%d panics are counted", n)
		}
	})
}
