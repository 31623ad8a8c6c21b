package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/node/changetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// OldVersion describes the process of another version that a new process replaces. The zero value has no servers.
type OldVersion struct {
	Health status.Health
	Edited bool // a file has changed since that process loaded its configuration
}

// TryWorkingServers fails if this process cannot connect to a server that works for the old one, which cannot know how
// another version treats its files. A full pool stops the upgrade only if those files have changed.
func (n *Node) TryWorkingServers(ctx context.Context, old OldVersion) error {
	servers, err := n.workingServers(n.config(), old)
	if err != nil {
		return err
	}
	switch err := changetest.Run(ctx, servers); {
	case err == nil:
	case !errors.Is(err, changetest.ErrNoSlot):
		return fmt.Errorf("%w\ncorrect backend_tls, and upgrade again. To stop using those servers, first apply the settings with sluice reload", err)
	case old.Edited:
		return fmt.Errorf("%w\nupgrade again later, or first apply the changed files with sluice reload", err)
	}
	return nil
}

// workingServers returns the servers of cfg for which the old process reports no error.
func (n *Node) workingServers(cfg *configs.Config, old OldVersion) (servers []changetest.Server, _ error) {
	working, pools := map[string]bool{}, n.bucketList() // by address
	for _, b := range old.Health.Buckets {
		if b.Error == "" || b.Status == "stalled" || b.Status == "full" {
			working[strings.ToLower(b.Address)] = true
		}
	}
	for _, b := range cfg.EffectiveBuckets() {
		if !b.BackendTLS.Mode.Verifies() && !old.Edited { // nothing can differ
			continue
		}
		t, err := n.newTarget(cfg, b)
		if err != nil {
			return nil, err
		}
		for _, address := range t.Addresses() {
			if working[strings.ToLower(address)] {
				servers = append(servers, changetest.Server{Name: "bucket " + b.ID, Slot: poolFor(pools, b).testSlot(), New: changetest.Handshake(t, address)})
			}
		}
	}
	if t, h := directory.ValidatedServer(cfg), old.Health.Directory; t != nil && h != nil && h.Error == "" {
		servers = append(servers, changetest.Server{Name: "directory", Slot: changetest.Unlimited, New: changetest.Handshake(t, t.Address)})
	}
	return servers, nil
}
