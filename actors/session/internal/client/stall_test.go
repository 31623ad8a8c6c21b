package client

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/tds"
)

// The stall time counts from the last byte received, and only while the node is reading.
func TestSlowClientIsNotStalled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer func() { _, _ = ours.Close(), theirs.Close() }()
		c := New(nil, nil, ours)
		stalledAfterAMinute := func() time.Duration {
			<-time.After(time.Minute)
			return c.elapsed(c.Age(), false).Stalled.Round(time.Second)
		}
		go func() {
			if _, _, err := c.Wire.Input().Next(); err != nil {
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
