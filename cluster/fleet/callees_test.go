package fleet

import (
	"errors"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/gossip"
	"sluice.internal/sluice.git/limits"
)

func TestCallees(t *testing.T) {
	member := func(id string, s gossip.State, joined int64) gossip.Member {
		name := limits.Process(id).Name()
		return gossip.Member{ID: id, Name: name, Addr: name, State: s, Joined: time.Unix(joined, 0)}
	}
	r := roster{self: "a#1", sessions: []limits.Session{"a#1/1", "cut-off#1/1", "unseen#1/1", "unseen#1/2", "closing#1/1", "restarted#2/1"}, members: []gossip.Member{
		member("new#1", gossip.Alive, 0),
		member("cut-off#1", gossip.Failed, 0), member("dead#1", gossip.Failed, 0),
		member("left#1", gossip.Left, 0), member("closing#1", gossip.Left, 0),
		member("restarted#1", gossip.Alive, 0), member("restarted#2", gossip.Alive, 1),
	}}
	want := map[limits.Process]error{
		"a#1": nil, "new#1": nil, "cut-off#1": nil, "unseen#1": ErrUnreachable, "closing#1": ErrUnreachable, "restarted#2": nil,
	}
	check := func(when string) {
		t.Helper()
		got := r.callees()
		for _, res := range got {
			if err, ok := want[res.Process]; !ok || !errors.Is(res.Err, err) {
				t.Errorf("%s: %s: %v", when, res.Process, res.Err)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%s: %d results, want %d", when, len(got), len(want))
		}
	}
	r.current = true
	check("ledger answers")
	r.current, r.joined, want["dead#1"], want["restarted#1"] = false, true, nil, nil
	check("ledger is away")
	r.joined, want[""] = false, ErrNodesUnknown
	check("never joined")
}

func TestCallsNeedAKeyOrLoopback(t *testing.T) {
	for _, c := range []struct {
		gossip configs.Gossip
		want   byte
	}{
		{configs.Gossip{}, replyUntrusted},
		{configs.Gossip{BindAddr: "0.0.0.0"}, replyUntrusted},
		{configs.Gossip{BindAddr: "::1"}, replyUnknownTopic},
		{configs.Gossip{SecretKey: "key"}, replyUnknownTopic},
	} {
		f := &Calls{trusted: trustsPeers(c.gossip)}
		if got := f.serveCall(t.Context(), "b#1", []byte("topic\x00")); got[0] != c.want {
			t.Errorf("bind_addr %q: status %d, want %d", c.gossip.BindAddr, got[0], c.want)
		}
	}
}

func TestProcessWithoutPortsIsCalledThroughItsSibling(t *testing.T) {
	member := func(id string, s gossip.State, joined int64) gossip.Member {
		name := limits.Process(id).Name()
		return gossip.Member{ID: id, Name: name, Addr: name, State: s, Joined: time.Unix(joined, 0)}
	}
	r := roster{
		self: "a#2", siblings: []limits.Process{"a#1"}, current: true,
		sessions: []limits.Session{"a#1/1", "a#2/1", "drains#1/1", "drains#2/1", "no-goodbye#1/1", "no-goodbye#2/1", "prepares#1/1", "prepares#2/1"},
		members: []gossip.Member{
			member("a#2", gossip.Alive, 0), member("drains#1", gossip.Left, 0), member("drains#2", gossip.Alive, 1),
			member("no-goodbye#1", gossip.Alive, 0), member("no-goodbye#2", gossip.Alive, 1), member("prepares#1", gossip.Alive, 0),
		},
	}
	via := map[limits.Process]limits.Process{"drains#1": "drains#2", "no-goodbye#1": "no-goodbye#2", "prepares#2": "prepares#1"}
	for _, got := range r.callees() {
		if got.Err != nil || got.via != via[got.Process] {
			t.Errorf("%s is called through %q: %v", got.Process, got.via, got.Err)
		}
	}
}
