package node

import (
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/cmd/node/node/forcedtls"
	"sluice.internal/sluice.git/configs"
)

// forcedEncryption returns what sessions need to follow the servers' encryption, or nil if tls.mode decides alone.
// It is called before Start or with mu held.
func (n *Node) forcedEncryption() session.ForcedEncryption {
	if n.cfg.TLS.Mode != configs.TLSOptional {
		return nil
	}
	buckets := map[string]forcedtls.Bucket{}
	for id, b := range n.buckets {
		if b.target.TLS != nil { // a node without TLS cannot connect to a server that forces it
			buckets[id] = forcedtls.Bucket{Addresses: b.target.Addresses(), Governor: b.Governor}
		}
	}
	servers := n.forcedTLS.For(buckets)
	servers.Partial = len(buckets) < len(n.buckets)
	return servers
}
