package client

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/tds"
)

func TestWhichTimeoutEndsAStall(t *testing.T) {
	t.Parallel()
	const long = 24 * time.Hour
	for name, tt := range map[string]struct {
		limits Timeouts
		e      elapsed
		want   refusal.Cause
	}{
		"no timeout is set":             {Timeouts{}, elapsed{stalled: long}, 0},
		"within the timeout":            {Timeouts{Query: long}, elapsed{stalled: long}, 0},
		"query_timeout":                 {Timeouts{Query: time.Hour}, elapsed{stalled: long}, refusal.QueryTimeout},
		"the shortest":                  {Timeouts{Query: 9, IdleTransaction: 2, ClientIdle: 5}, elapsed{stalled: 3}, refusal.IdleTransactionTimeout},
		"client_idle_timeout":           {Timeouts{ClientIdle: 2}, elapsed{stalled: 3}, refusal.ClientIdleTimeout},
		"but not in a transaction":      {Timeouts{ClientIdle: 2}, elapsed{stalled: 3, transaction: 3}, 0},
		"a client that has not stalled": {Timeouts{Query: 1}, elapsed{age: long}, 0},
	} {
		if got := tt.limits.stalled(tt.e); got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

// Only the time since the last byte counts, and none while the node does not read.
func TestSlowClientIsNotStalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer func() { _, _ = ours.Close(), theirs.Close() }()
		c := New(nil, nil, ours)
		stalledAfterAMinute := func() time.Duration {
			<-time.After(time.Minute)
			return c.elapsed(c.Age(), false).stalled.Round(time.Second)
		}
		go func() {
			if _, _, err := c.Input().Next(); err != nil {
				t.Error(err)
			}
		}()
		for _, b := range tds.AppendMessage(nil, tds.PacketBulkLoad, 0, 0, 512, []byte("rows")) {
			if got := stalledAfterAMinute(); got != time.Minute {
				t.Fatalf("stalled for %v, a minute after the last byte", got)
			}
			if _, err := theirs.Write([]byte{b}); err != nil {
				t.Fatal(err)
			}
		}
		if got := stalledAfterAMinute(); got != 0 {
			t.Errorf("stalled for %v while nothing was awaited", got)
		}
	})
}
