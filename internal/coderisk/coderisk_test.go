package coderisk

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/internal/wait"
)

func TestUnreadCallsLeaveRoom(t *testing.T) {
	for pool := 1; pool <= 200; pool++ {
		random := rand.New(rand.NewPCG(uint64(pool), 0))
		load, databases := Load{Pool: pool}, 1+random.IntN(pool)
		for range 10 * pool {
			u := Use{Level: Unread, Lends: true, Database: fmt.Sprint(random.IntN(databases))}
			if pool > 1 && load.Blocks(&Use{Level: Known, Lends: true, Transaction: true, Database: u.Database}) != "" {
				t.Fatalf("unread calls alone have stopped transactions: %+v", load)
			}
			if load.Blocks(&u) == "" {
				load.AddRequest(&u, false)
			}
			if pool > 1 && (load.Holds >= pool || load.byDatabase[u.Database] > pool/2) {
				t.Fatalf("too many holds: %+v", load)
			}
		}
		if load.Holds == 0 {
			t.Errorf("pool of %d: no unread call has run", pool)
		}
	}
}

func TestBlocks(t *testing.T) {
	var backlog atomic.Int32
	backlog.Store(3)
	risky, unread := Use{Level: Unprepared}, Use{Level: Unread, Database: "a"}
	for i, c := range []struct {
		others  []Use // in a pool of four
		stalled bool
		use     Use
		want    wait.Reason
	}{
		{[]Use{risky, risky}, false, risky, ""},
		{[]Use{risky, risky, {Level: Known}}, false, risky, ""},
		{[]Use{risky, risky, risky}, true, risky, wait.LastForCalls},
		{[]Use{risky, risky, risky}, false, Use{Level: Partial}, wait.LastForCalls},
		{[]Use{risky, risky, risky}, true, Use{Level: Partial}, ""},
		{[]Use{risky, risky, risky}, false, Use{Level: Known}, ""},
		{[]Use{risky, risky, risky}, true, unread, wait.LastForLookup},
		{[]Use{risky, risky, risky}, true, Use{Level: LockedOut}, wait.LastForLookup},
		{[]Use{risky, risky}, false, Use{Level: LockedOut, Backlog: &backlog}, ""},
		{[]Use{risky, risky, risky}, false, Use{Level: Unread, Lends: true}, ""},
		{[]Use{risky, risky, unread}, true, Use{Level: Known}, wait.LastForLookup},
		{[]Use{risky, risky, unread}, false, Use{Level: Known, Lends: true}, ""},
		{[]Use{risky, risky, unread}, false, Use{}, ""},
		{nil, false, Use{Level: Unread, Backlog: &backlog}, wait.CodeShare},
		{[]Use{unread, unread, unread}, false, Use{Level: Known, Lends: true, Transaction: true, Database: "a"}, wait.CodeShare},
		{[]Use{unread, unread, unread}, false, Use{Level: Known, Lends: true, Transaction: true, Database: "b"}, ""},
	} {
		load := Load{Pool: 4, Stalled: c.stalled}
		for _, u := range c.others {
			var m LeaseRisk
			m.Set(u)
			load.AddLease(&m, false)
		}
		if got := load.Blocks(&c.use); got != c.want {
			t.Errorf("case %d: %q, want %q", i, got, c.want)
		}
	}
}

func TestPoolOfOneWaitsOnlyForUnpreparedCode(t *testing.T) {
	load := Load{Pool: 1}
	for use, want := range map[Use]wait.Reason{
		{Level: Unprepared}:              wait.LastForCalls,
		{Level: Unprepared, Lends: true}: "",
		{Level: Partial}:                 "",
		{Level: Unread}:                  "",
	} {
		if got := load.Blocks(&use); got != want {
			t.Errorf("%+v: %q, want %q", use, got, want)
		}
	}
}

func TestCurableCallWaitsOnlyIfSuchPinsWouldShutClientsOut(t *testing.T) {
	for _, c := range []struct {
		other   Level // of the pinned client in a pool of two
		clients int64
		want    wait.Reason
	}{
		{Curable, 3, wait.LastForLookup},
		{Unread, 3, wait.LastForLookup},
		{Curable, 2, ""},
		{None, 3, ""},
		{Unprepared, 3, ""},
	} {
		var m LeaseRisk
		m.Set(Use{Level: c.other})
		m.Hold(false, "")
		load := Load{Pool: 2}
		load.AddLease(&m, true)
		var clients atomic.Int64
		clients.Store(c.clients)
		if got := load.Blocks(&Use{Level: Curable, Clients: &clients}); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
