package node

import "time"

// ShutDownWith is ShutDown, with a function that passes shutdown_delay in virtual time.
func (n *Node) ShutDownWith(sleep func(time.Duration)) int { return n.shutDown(nil, sleep) }
