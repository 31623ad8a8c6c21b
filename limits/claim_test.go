package limits

import (
	"fmt"
	"testing"
	"time"
)

// Claims are proportional to each node's tenants, and add up to the limit when demand
// exceeds it. Pool keys claim only slots that no request needs.
func TestClaimsGoByTenantsAndKeys(t *testing.T) {
	for _, c := range []struct {
		what  string
		nodes []Need
		want  string
	}{
		{"one large tenant everywhere, nine small ones on one node", []Need{{Slots: 176, Tenants: 10}, {Slots: 168, Tenants: 2}, {Slots: 167, Tenants: 1}}, "[15 3 2]"},
		{"the same, which need less than their part", []Need{{Slots: 9, Tenants: 9}, {Slots: 168, Tenants: 2}, {Slots: 167, Tenants: 1}}, "[9 7 4]"},
		{"one node, many tenants", []Need{{Slots: 100, Tenants: 100}, {Slots: 500, Tenants: 1}}, "[19 1]"},
		{"all are served", []Need{{Slots: 5, Tenants: 1}, {Slots: 10, Tenants: 5}}, "[5 10]"},
		{"a node that does not tell tenants apart", []Need{{Slots: 176, Tenants: 10}, {Slots: 168}}, "[10 10]"},
		{"an idle node without tenants", []Need{{Slots: 176, Tenants: 10}, {Slots: 168, Tenants: 1}, {}}, "[18 2 0]"},
		{"nonsense", []Need{{Slots: 1 << 62, Tenants: 1 << 62}, {Slots: 10, Tenants: 1}}, "[19 1]"},
		{"a slot for each key", []Need{{Slots: 1, Keys: 14}, {Keys: 3}, {Slots: 1, Keys: 1}}, "[14 3 1]"},
		{"more keys than slots", []Need{{Slots: 1, Keys: 30}, {Slots: 1, Keys: 12}, {Keys: 4}}, "[8 8 4]"},
		{"requests come before keys", []Need{{Slots: 1, Keys: 10}, {Slots: 17, Keys: 1}}, "[3 17]"},
		{"also those of a node without keys", []Need{{Keys: 10}, {Slots: 50, Waited: longWait}}, "[0 50]"},
		{"a busy node keeps room for bursts", []Need{{Slots: 1, Keys: 30}, {Slots: 3, Keys: 1}}, "[13 3]"},
		{"absurdly many keys", []Need{{Slots: 1, Keys: 1 << 62}, {Slots: 1, Keys: 1 << 62}}, "[10 10]"},
		{"kept connections are no share", []Need{{Slots: 30, Kept: 8}, {Slots: 30}, {Slots: 30}}, "[12 4 4]"},
		{"nor do they serve a key", []Need{{Slots: 8, Kept: 8, Keys: 1}, {Keys: 1}}, "[9 1]"},
		{"a burst leaves a standby slot", []Need{{Slots: 8, Kept: 8, Keys: 1}, {Slots: 30, Keys: 1}}, "[9 11]"},
		{"a long wait does not", []Need{{Slots: 8, Kept: 8, Keys: 1}, {Slots: 30, Keys: 1, Waited: longWait}}, "[8 30]"},
		{"no room for standby slots", []Need{{Slots: 18, Kept: 18, Keys: 1}, {Keys: 1}}, "[18 0]"},
		{"the remainder stays with its holder", []Need{{Slots: 30, Usable: 6}, {Slots: 30, Usable: 7}, {Slots: 30, Usable: 7}}, "[6 7 7]"},
		{"unless another node stalls", []Need{{Slots: 30, Kept: 19, Usable: 19, Stalled: 2 * time.Second}, {Slots: 30, Usable: 1}}, "[20 0]"},
		{"the next slot to be released", []Need{{Slots: 30, Kept: 12}, {Slots: 9, Kept: 8, Stalled: time.Second}}, "[11 9]"},
		{"only one node needs more", []Need{{Slots: 20, Kept: 20}, {Slots: 5}}, "[19 5]"},
	} {
		var got []int
		for i := range c.nodes {
			n := NewNode(NewProcess("n", uint64(i)), Params{}, func() string { return "" }, 0)
			for j, o := range c.nodes {
				if p := NewProcess("n", uint64(j)); j != i {
					n.peers = append(n.peers, p)
					n.needs[p] = map[string]Need{"b": o}
				}
			}
			n.phase, n.ledger = phaseJoined, ledgerView{open: true, eligible: true}
			mine := c.nodes[i]
			inUse := max(mine.Slots/2, mine.Kept)
			b := &bucketState{name: "b", limit: Limit{Max: 20}, owned: mine.Usable, loans: n.lending.newLoans("b")}
			b.use = Usage{InUse: inUse, Waiting: mine.Slots - inUse, Tenants: mine.Tenants, Keys: mine.Keys, Kept: mine.Kept, Age: mine.Waited, Stalled: mine.Stalled}
			n.updateClaim(b)
			got = append(got, b.claimed)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.what, got, c.want)
		}
	}
}
