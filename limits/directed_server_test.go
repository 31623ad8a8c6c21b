package limits

import (
	"testing"
	"time"
)

// These schedules check the server's connections, not a node's count of them. Each uses a fault-free
// fleet of three with 30 slots, all in use by one node.

// fullServer returns a fleet whose first host uses nearly all slots.
func fullServer(t *testing.T, off ruleSet) outage {
	t.Helper()
	o := newOutage(t, off)
	o.moveDemandTo(0)
	o.world.run(o.now + 5*time.Second)
	if n := o.inUse(0); n < 29 {
		t.Fatalf("only %d slots in use", n)
	}
	return o
}

// exceedsLimit makes the hosts demand all slots for a minute, and reports whether the limit was exceeded.
func (o outage) exceedsLimit(hosts ...int) bool {
	o.moveDemandTo(hosts...)
	o.world.run(o.now + time.Minute)
	return len(o.violations) > 0
}

// closedUnheard: a node closes connections whose slots others need, and the server
// does not notice that they are closed.
func closedUnheard(t *testing.T, off ruleSet) bool {
	o := fullServer(t, off)
	o.servers["b0"].silence(o.hosts[0], time.Minute)
	return o.exceedsLimit(1)
}

// diedUnheard: a process dies, its guard can tell the ledger immediately, and the
// server does not notice that its connections are closed.
func diedUnheard(t *testing.T, off ruleSet) bool {
	o := fullServer(t, off)
	o.servers["b0"].silence(o.hosts[0], time.Minute)
	o.hosts[0].crash(true)
	return o.exceedsLimit(1)
}

// cutOff: a node loses the fleet, and later the server. It closes its connections in time, but the
// server does not notice.
func cutOff(t *testing.T, off ruleSet) bool {
	o := fullServer(t, off)
	o.isolate(0)
	o.world.run(o.now + 30*time.Second)
	o.servers["b0"].silence(o.hosts[0], 2*time.Minute)
	return o.exceedsLimit(0, 1)
}

// vanishedWithLoans: a node that borrowed slots during a ledger outage vanishes, and the lender reuses
// them.
func vanishedWithLoans(t *testing.T, off ruleSet) bool {
	o := fullServer(t, off)
	o.store.up = false
	o.world.run(o.now + 5*time.Second)
	o.moveDemandTo(1)
	o.world.run(o.now + 5*time.Second)
	if n := o.inUse(1); n < 29 {
		t.Fatalf("only %d slots borrowed", n)
	}
	o.hosts[1].vanish()
	return o.exceedsLimit(0)
}
