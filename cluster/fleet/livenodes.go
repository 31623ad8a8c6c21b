package fleet

import "sluice.internal/sluice.git/gossip"

// LiveNodes returns the names of the nodes that gossip considers alive.
func (f *Fleet) LiveNodes() (names []string) {
	for _, m := range f.members() {
		if m.State == gossip.Alive {
			names = append(names, m.Name)
		}
	}
	return names
}
