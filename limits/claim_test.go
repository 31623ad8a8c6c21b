package limits

import (
	"fmt"
	"testing"
)

// Claims are proportional to each node's tenants, and add up to the limit when demand
// exceeds it. Pool keys claim only slots that no request needs.
func TestClaimsGoByTenantsAndKeys(t *testing.T) {
	for _, c := range []struct {
		what  string
		nodes []Need
		want  string
	}{
		{"one large tenant everywhere, nine small ones on one node", []Need{{176, 10, 0}, {168, 2, 0}, {167, 1, 0}}, "[15 3 2]"},
		{"the same, which need less than their part", []Need{{9, 9, 0}, {168, 2, 0}, {167, 1, 0}}, "[9 7 4]"},
		{"one node, many tenants", []Need{{100, 100, 0}, {500, 1, 0}}, "[20 1]"},
		{"all are served", []Need{{5, 1, 0}, {10, 5, 0}}, "[5 10]"},
		{"a node that does not tell tenants apart", []Need{{176, 10, 0}, {168, 0, 0}}, "[176 168]"},
		{"an idle one of an older release", []Need{{176, 10, 0}, {168, 1, 0}, {}}, "[18 2 0]"},
		{"nonsense", []Need{{1 << 62, 1 << 62, 0}, {10, 1, 0}}, "[20 1]"},
		{"a slot for each key", []Need{{1, 0, 14}, {0, 0, 3}, {1, 0, 1}}, "[14 3 1]"},
		{"more keys than slots", []Need{{1, 0, 30}, {1, 0, 12}, {0, 0, 4}}, "[8 8 4]"},
		{"requests come before keys", []Need{{1, 0, 10}, {17, 0, 1}}, "[3 17]"},
		{"also those of an older release", []Need{{0, 0, 10}, {50, 0, 0}}, "[0 50]"},
		{"a busy node keeps room for bursts", []Need{{1, 0, 30}, {3, 0, 1}}, "[13 3]"},
		{"absurdly many keys", []Need{{1, 0, 1 << 62}, {1, 0, 1 << 62}}, "[10 10]"},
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
			b := &bucketState{name: "b"}
			b.limit.Max, b.use = 20, Usage{InUse: c.nodes[i].Slots / 2, Waiting: c.nodes[i].Slots - c.nodes[i].Slots/2, Tenants: c.nodes[i].Tenants, Keys: c.nodes[i].Keys}
			got = append(got, n.claim(b))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.what, got, c.want)
		}
	}
}
