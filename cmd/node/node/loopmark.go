package node

import (
	"fmt"
	"hash/crc32"
	"os"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// loopMark returns a number that identifies this fleet or standalone node. A node uses it to detect
// that a bucket's address leads back to itself, even through an alias or a load balancer. Another
// Sluice installation has a different mark, so it can still be used as a server. The mark depends only
// on settings that a reload cannot change, so sluice check computes the same value as the running
// node.
func loopMark(c *configs.Config) uint32 {
	sum := func(parts ...any) uint32 { return crc32.ChecksumIEEE(fmt.Appendln(nil, parts...)) }
	sorted := func(list []string) []string { return slices.Sorted(slices.Values(list)) }
	switch {
	case c.Fleet():
		return sum(c.Gossip.ClusterName, sorted(c.Redis.Seeds()), c.Redis.MasterName, c.Redis.DB, sorted(c.Limits.Witnesses))
	case c.Proxy.ListenPort == 0: // port 0 selects any free port, so several nodes may have identical settings
		return 0
	}
	machine, _ := os.Hostname() // the mark's other inputs suffice without a host name
	return sum(machine, c.Proxy.InstanceID, c.Proxy.ListenAddr, c.Proxy.ListenPort)
}
