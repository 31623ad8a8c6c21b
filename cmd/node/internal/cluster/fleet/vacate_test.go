package fleet

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

// This tests the message exchange without running nodes.
func TestVacateRequests(t *testing.T) {
	asks, does := newVacateRequests(), newVacateRequests()
	both := []limits.Process{"old", "new"}
	waits := func(n uint64) bool {
		more, _ := asks.pending("me", both, n)
		return more
	}
	first := asks.add(Vacancy{Address: "db:1433", Database: "app1"}, time.Now())
	if waits(first) {
		t.Error("it waits for nodes that take no part")
	}
	asks.receive("new", does.encode())
	if !waits(first) {
		t.Error("it does not wait for a node that takes part")
	}
	for range 2 { // gossip delivers duplicates
		for _, a := range does.receive("me", asks.encode()) {
			if a.Database != "app1" || a.Address != "db:1433" || does.local.Done["me"] != 0 {
				t.Errorf("asked for %+v", a)
			}
			does.markDone("me", a.N)
		}
	}
	asks.receive("new", does.encode())
	if waits(first) {
		t.Error("it waits for what was done")
	}
	asks.receive("new", []byte(`"of a later version"`))
	if waits(first) {
		t.Error("news that are not understood count")
	}
	// The value fits into a packet for any number of requests and nodes.
	long := strings.Repeat("\u6f22", 128)
	for i := range 20 {
		asks.add(Vacancy{Address: "a-rather-long-name.database.windows.net:1433", Database: long}, time.Now())
		asks.markDone(limits.Process(fmt.Sprintf("a-long-name-of-a-node-in-kubernetes-%d#0123456789abcdef", i)), 1<<40)
	}
	if n := len(asks.encode()) + len(vacateKey); n > gossip.MaxEntry {
		t.Errorf("%d bytes", n)
	}
}

// A request for a login puts the server in login_at and leaves address empty. Older nodes would
// read an address without a database as "all databases".
func TestVacateFormats(t *testing.T) {
	for wire, v := range map[string]Vacancy{
		`{"asked":[{"n":1,"address":"db:1433","database":"app1"}]}`:            {Address: "db:1433", Database: "app1"},
		`{"asked":[{"n":1,"address":"","login_at":"db:1433","login":"shop"}]}`: {LoginAt: "db:1433", Login: "shop"},
	} {
		l := newVacateRequests()
		l.add(v, time.Now())
		if got := string(l.encode()); got != wire {
			t.Errorf("encoded %s, want %s", got, wire)
		}
		if got := l.receive("node-2#1", []byte(wire)); len(got) != 1 || got[0].Vacancy != v {
			t.Errorf("%s decoded as %+v", wire, got)
		}
	}
}

// Nodes that use calls gossip their requests only for older nodes.
func TestGossipedRequestsAreIgnoredBetweenNewerNodes(t *testing.T) {
	a, b := newVacateRequests(), newVacateRequests()
	a.local.Calls, b.local.Calls = true, true
	n := a.add(Vacancy{Address: "db:1433", Database: "app1"}, time.Now())
	if got, want := string(a.encode()), `{"asked":[{"n":1,"address":"db:1433","database":"app1"}],"calls":true}`; got != want {
		t.Errorf("encoded %s, want %s", got, want)
	}
	if got := b.receive("a", a.encode()); len(got) > 0 {
		t.Errorf("carried out %+v", got)
	}
	a.receive("b", b.encode())
	if more, _ := a.pending("a", []limits.Process{"b"}, n); more {
		t.Error("it waits for a node that gets a call")
	}
}
