package gossip

import "net/netip"

// Unidentified reports whether the problem is incoming traffic of which only the source host is known.
// Anyone who can reach the port can cause it.
func (p Problem) Unidentified() bool {
	_, err := netip.ParseAddr(p.Subject)
	return err == nil && (p.Kind == NotPeer || p.Kind == OtherKey || p.Kind == OtherCluster || p.Kind == OtherProtocol)
}

// Rejected returns the number of incoming connections and packets that lacked the cluster's name or key.
func (g *Gossip) Rejected() uint64 { return g.problems.rejected.Load() }

// Rejected returns the number of incoming connections that did not complete a handshake.
func (l *Links) Rejected() uint64 { return l.problems.rejected.Load() }

// dropUnidentified makes room for one problem, so that a port scan cannot hide the problems of members. The
// caller holds mu.
func (b *problemSet) dropUnidentified() bool {
	for k, p := range b.m {
		if p.Unidentified() {
			delete(b.m, k)
			return true
		}
	}
	return false
}
