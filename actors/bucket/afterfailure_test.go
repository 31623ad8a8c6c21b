package bucket

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

func TestOnlyDialsInAnOutageAreMarkedAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var marked []bool
		r := newRig(t, Settings{Limit: 1}, QueueSettings{Timeout: time.Minute, MaxSize: 9}, func(c *Config) {
			dial := c.dial
			c.dial = func(ctx context.Context, to *backend.Target, l *tds.Login7, k backend.Key) (*backend.Conn, error) {
				marked = append(marked, to.AfterFailure)
				if len(marked) == 2 {
					return nil, &backend.LoginError{Errors: []*tds.ServerError{{Number: 983}}}
				}
				return dial(ctx, to, l, k)
			}
		})
		defer r.end()
		for _, database := range []string{"other", "sales", "other", "sales"} {
			r.logIn(database)
		}
		if want := []bool{false, false, true, false, false}; !slices.Equal(marked, want) {
			t.Errorf("got %v, want %v", marked, want)
		}
	})
}

// logIn logs in to a database, and releases the connection.
func (r *rig) logIn(database string) {
	s := r.session(4)
	s.askIn(database, "a", "right")
	if g := s.wait(); g.Err != nil {
		r.t.Errorf("login to %s: %v", database, g.Err)
	} else {
		s.release(Unused)
	}
}
