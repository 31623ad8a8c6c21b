package leak

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

// sessionsOf returns a node's view of its clients.
func sessionsOf(n *nodetest.Node) []session.Info {
	all, _ := n.Status().Sessions.Find("", session.ByWait, 1000, nil)
	return all
}

func (c *dayConn) address() string { return c.sides[0].recorded.LocalAddr().String() }

// session returns the node's view of the client.
func (c *dayConn) session() session.Info {
	address := c.address()
	for _, s := range sessionsOf(c.node) {
		if s.Client == address {
			return s
		}
	}
	return session.Info{}
}

// checkPins compares the pins of a client that is idle outside a transaction with the state that its
// direct session had at the same point.
//
// A client with state must have a server connection with the same state. A client without state must
// lose its pins, unless an exception applies.
func (c *dayConn) checkPins(state []string) error {
	if c.node == nil {
		return nil
	}
	c.day.totals.states.add(cmp.Or(strings.Join(state, "+"), "none"))
	var s session.Info
	if len(state) > 0 {
		if !c.day.await(func() bool {
			s = c.session()
			return len(s.Pins) > 0 && slices.Equal(c.day.servers[0].BoundState(int(s.BackendPID)), state)
		}) {
			return c.fail("state without pin", "the direct session has %v, and server session %d has %v; pins: %s",
				state, s.BackendPID, c.day.servers[0].BoundState(int(s.BackendPID)), pinsOf(s))
		}
		return nil
	}
	var excuse string
	if !c.day.await(func() bool {
		s = c.session()
		excuse = c.excuse(s)
		return len(s.Pins) == 0 || excuse != ""
	}) {
		return c.fail("pin without state", "%s", pinsOf(s))
	}
	if excuse != "" {
		c.day.totals.excusedPins.add(excuse)
	}
	return nil
}

// excuse returns why the node cannot know that the client has no state, or "". One such pin excuses
// the others, because a node sends no probe that could not release the client.
func (c *dayConn) excuse(s session.Info) string {
	for _, p := range s.Pins {
		switch {
		case p.Reason == "unseen_code" && c.day.unreadable:
			return pinUnreadable
		case p.Reason == "unseen_code" && !c.codeKnown: // awaitNoPins checks that it ends
			return pinUnread
		case p.Reason == c.doubt && (p.Reason != "app_lock" || p.Name == ""):
			return pinRanUnread
		}
	}
	return ""
}

// endDoubt resets the connection after a task that may have left an excused pin, which would
// otherwise keep its server connection for the rest of the day.
func (c *dayConn) endDoubt() error {
	if c.doubt != "" && c.node != nil && len(c.session().Pins) > 0 {
		return c.run(resetRequest())
	}
	c.doubt = ""
	return nil
}

func pinsOf(s session.Info) string {
	var pins []string
	for _, p := range s.Pins {
		pins = append(pins, fmt.Sprintf("%s %q of %q for %v", p.Reason, p.Name, p.Statement, p.For.Round(time.Millisecond)))
	}
	return strings.Join(pins, ", ")
}

// awaitNoPins waits until no client keeps a connection. Between events, all code is readable and no
// client has state, so there are no exceptions.
func (d *day) awaitNoPins() {
	d.note("clients are idle")
	if !d.await(func() bool { return d.nodes.inUse() == 0 && d.pins() == "" }) {
		d.check(&dayError{"pin remains", fmt.Sprintf("%d connections are in use", d.nodes.inUse())})
	}
	d.settle(0)
}

func (d *day) pins() string {
	var b strings.Builder
	for _, n := range d.nodes.all {
		if n == nil {
			continue
		}
		for _, s := range sessionsOf(n) {
			if len(s.Pins) > 0 {
				fmt.Fprintf(&b, "\n  %s in %s at %s: %s", s.Host, s.Database, n.Config.Proxy.InstanceID, pinsOf(s))
			}
		}
	}
	return b.String()
}

// holdersAt lists the clients that have a server connection, with the node's explanation.
func holdersAt(nodes ...*nodetest.Node) string {
	var b strings.Builder
	for _, n := range nodes {
		if n == nil {
			continue
		}
		for _, s := range sessionsOf(n) {
			if s.BackendPID != 0 {
				fmt.Fprintf(&b, "\n  %s waits for %s: %s; pins: %s", s.Host, s.Wait.For, s.Wait.Why, pinsOf(s))
			}
		}
	}
	return b.String()
}
