package gossip

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestFailedMemberIsMissingUntilItsNameReturns(t *testing.T) {
	now := time.Now()
	all := newMembers(Member{ID: "self#1", Name: "self"})
	join := func(id, name string) { all.markAlive(&memberlist.Node{Name: id}, meta{name: name}, now) }
	fail := func(id string) { all.markFailed(&memberlist.Node{Name: id}, now) }
	expect := func(when string, want ...string) {
		t.Helper()
		if got := all.missingNames(); !slices.Equal(got, want) {
			t.Errorf("%s: %q are missing, want %q", when, got, want)
		}
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		join(name+"#1", name)
	}
	join("c#2", "c")
	join("self#0", "self")
	for _, id := range []string{"a#1", "b#1", "c#1", "d#1", "self#0"} {
		fail(id)
	}
	all.markDeparted("d#1", now) // the announcement may arrive after the failure
	all.sweep(now.Add(goneRetention))
	expect("after the failures", "a", "b")
	join("a#2", "a")
	expect("after a restart", "b")
	all.sweep(now.Add(missingRetention))
	expect("much later")
}
