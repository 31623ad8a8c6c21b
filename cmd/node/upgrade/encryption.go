package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/session/resident"
	"sluice.internal/sluice.git/cluster/lifecycle"
)

// checkForcedEncryption fails an upgrade from a version that admits clients without TLS to a server that forces
// encryption, if such clients are connected. They could stay connected, but never log in again.
//
// The old process asks about its clients before it hands anything over, and gives up if that call fails.
func (c *Coordinator) checkForcedEncryption(logins []resident.Login) error {
	if c.oldLayout.FollowsServerTLS || c.life.Phase() != lifecycle.Starting {
		return nil
	}
	servers := c.sessions.Routing.Load().ForcedEncryption
	if servers == nil {
		return nil
	}
	used := map[string]bool{}
	for _, l := range logins {
		if !l.Security.UsesTLS() {
			used[l.Bucket] = true
		}
	}
	ids := slices.Sorted(maps.Keys(used))
	servers.Await(ids)
	if ids = slices.DeleteFunc(ids, func(id string) bool { return !servers.In(id) }); len(ids) == 0 {
		return nil
	}
	return fmt.Errorf("clients without TLS are connected to servers that force encryption (%s), and the new version would refuse their next login; "+
		`enable TLS in those clients, or admit them with this line in the tls section of proxy.yaml: mode: "on"`, strings.Join(ids, ", "))
}
