package fleet

import (
	"testing"

	"sluice.internal/sluice.git/gossip"
)

func TestOutsidersAreNoProblem(t *testing.T) {
	members := []gossip.Member{{Addr: "192.0.2.1:7946"}}
	for name, tc := range map[string]struct {
		kind                  gossip.Kind
		subject               string
		link, inLedger, shown bool
	}{
		"a health check":                {kind: gossip.NotPeer, subject: "2001:db8::9", inLedger: true},
		"one from a member's host":      {kind: gossip.NotPeer, subject: "192.0.2.1"},
		"a TLS probe of the peer port":  {kind: gossip.OtherKey, subject: "192.0.2.1", link: true},
		"another fleet":                 {kind: gossip.OtherCluster, subject: "192.0.2.9"},
		"a user of the ledger":          {kind: gossip.OtherKey, subject: "192.0.2.9", inLedger: true, shown: true},
		"a member with a new key":       {kind: gossip.OtherKey, subject: "192.0.2.1", shown: true},
		"a seed":                        {kind: gossip.OtherKey, subject: "192.0.2.9:7946", shown: true},
		"a program on a member's port":  {kind: gossip.NotPeer, subject: "node-2", link: true, shown: true},
		"a node named after an address": {kind: gossip.NameTaken, subject: "192.0.2.9", shown: true},
	} {
		onLink := map[bool][]gossip.Problem{tc.link: {{Kind: tc.kind, Subject: tc.subject}}}
		if got := dropOutsiderProblems(onLink[false], onLink[true], members, tc.inLedger); (len(got) == 1) != tc.shown {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// PeerAddr returns the address of the node's peer port, for the package's external tests.
func (f *Fleet) PeerAddr() string { return f.links.Load().Addr().String() }
