package limits

import (
	"fmt"
	"testing"
)

// Claims are proportional to each node's tenants, and add up to the limit when demand
// exceeds it.
func TestClaimsGoByTenants(t *testing.T) {
	for _, c := range []struct {
		what  string
		nodes []Need
		want  string
	}{
		{"one large tenant everywhere, nine small ones on one node", []Need{{176, 10}, {168, 2}, {167, 1}}, "[15 3 2]"},
		{"the same, which need less than their part", []Need{{9, 9}, {168, 2}, {167, 1}}, "[9 7 4]"},
		{"one node, many tenants", []Need{{100, 100}, {500, 1}}, "[20 1]"},
		{"all are served", []Need{{5, 1}, {10, 5}}, "[5 10]"},
		{"a node that does not tell tenants apart", []Need{{176, 10}, {168, 0}}, "[176 168]"},
		{"an idle one of an older release", []Need{{176, 10}, {168, 1}, {}}, "[18 2 0]"},
		{"nonsense", []Need{{1 << 62, 1 << 62}, {10, 1}}, "[20 1]"},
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
			b.limit.Max, b.use = 20, Usage{InUse: c.nodes[i].Slots / 2, Waiting: c.nodes[i].Slots - c.nodes[i].Slots/2, Tenants: c.nodes[i].Tenants}
			got = append(got, n.claim(b))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.what, got, c.want)
		}
	}
}
