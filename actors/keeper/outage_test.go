package keeper

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The cause of a ledger outage is logged once, and can be queried while the outage
// lasts.
func TestCauseOfAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		n := r.spawn("a", testParams, nil)
		r.declare(n, 10)
		r.advance(2 * time.Second)
		if cause := n.shared.LedgerError(); cause != "" {
			t.Errorf("all is well, and the cause is %q", cause)
		}
		for outage := 1; outage <= 2; outage++ {
			n.ledger.down.Store(true)
			r.advance(4 * time.Second)
			if cause := n.shared.LedgerError(); cause != errDown.Error() {
				t.Errorf("the cause is %q", cause)
			}
			n.ledger.down.Store(false)
			r.eventually(2*time.Second, "the cause is forgotten", func() bool { return n.shared.LedgerError() == "" })
			if got := strings.Count(r.log.String(), `msg="ledger call failed" err=down`); got != outage {
				t.Errorf("after %d outages the log names the cause %d times:\n%s", outage, got, r.log.String())
			}
		}
	})
}

func TestCauseHasTheSameWordsEachTime(t *testing.T) {
	addr := func(port int) net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port} }
	for want, err := range map[string]error{
		"read 127.0.0.1:6379: reset":    &net.OpError{Op: "read", Net: "tcp", Source: addr(40001), Addr: addr(6379), Err: errors.New("reset")},
		"no response within 1s":         fmt.Errorf("ledger: sync: %w", context.DeadlineExceeded),
		"WRONGPASS invalid username":    errors.New("WRONGPASS invalid username"),
		"dial 127.0.0.1:6379: no route": fmt.Errorf("ledger: %w", &net.OpError{Op: "dial", Net: "tcp", Addr: addr(6379), Err: errors.New("no route")}),
	} {
		if got := causeOf(err, time.Second); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
