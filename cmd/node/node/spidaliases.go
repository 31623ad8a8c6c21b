package node

import (
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/spidblocks"
)

// attachAliases connects the leases of aliases for @@SPID to the fleet.
func attachAliases(n *Node) {
	l := &n.aliases
	l.Self = n.fleet.Self()
	l.CallAll = n.fleet.CallAll
	l.Clients = func() int { return int(n.sessions.Connections()) }
	l.Log = n.log.Logger
	if !n.fleet.Alone() {
		l.Store = spidblocks.OpenStore(n.fleet.Register)
	}
	n.fleet.HandlePublic(spidblocks.Topic, fleet.JSONHandler(l.Serve))
}

// joins is called before the node joins or rejoins the ledger. The fleet may have changed anything in its absence.
func (n *Node) joins() {
	n.pauses.Invalidate()
	n.aliases.Pool.Wake()
}
