package fleetsummary

import (
	"cmp"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/internal/plural"
)

// Clients are spread unevenly if the busiest node has at least minUnevenClients, and more than unevenFactor
// times as many as another node.
const (
	minUnevenClients = 50
	unevenFactor     = 4
)

// addUnevenSpread advises on very different numbers of clients, as after a rolling restart.
func (s *summary) addUnevenSpread() {
	serving := slices.DeleteFunc(slices.Clone(s.Nodes), func(n Node) bool { return !IsFine(n.Status) && n.Status != degraded })
	if len(serving) < 2 || s.incomplete {
		return
	}
	byClients := func(x, y Node) int { return cmp.Compare(x.Clients, y.Clients) }
	most := slices.MaxFunc(serving, byClients)
	least := slices.MinFunc(serving, byClients)
	if most.Clients < minUnevenClients || most.Clients <= unevenFactor*least.Clients {
		return
	}
	s.Advice = append(s.Advice, Advice{
		Node: most.Name,
		Text: fmt.Sprintf("uneven spread: it has %s, and %s has %d", plural.Count(most.Clients, "client"), least.Name, least.Clients),
		Remedy: fmt.Sprintf("Check that the load balancer sends new connections to %s. Clients stay on their node until they reconnect, "+
			"so restart some applications if %s is short of CPU or memory.", least.Name, most.Name),
	})
}
