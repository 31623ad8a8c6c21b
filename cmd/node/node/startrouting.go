package node

import (
	"context"

	"sluice.internal/sluice.git/cluster/directorycopy"
	"sluice.internal/sluice.git/cluster/refusals"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing"
	"sluice.internal/sluice.git/routing/directory"
)

// startRouting completes the routing with what the node has saved, and what the other nodes know.
func (n *Node) startRouting() error {
	var others routing.Fleet
	if !n.fleet.Alone() {
		guarded := routing.GuardingKey(n.cfg, n.cfg) != ""
		survey := refusals.Survey{Self: n.cfg.Proxy.InstanceID, CallAll: n.fleet.CallAll, Live: n.fleet.LiveNodes, Guarded: guarded, Log: n.log.Logger}
		others.Ask = survey.Ask
		others.Fetch = func(ctx context.Context, own directory.Offer) (*directory.Copy, error) {
			return directorycopy.Fetch(ctx, n.fleet, own)
		}
	}
	if err := n.routing.Join(n.runCtx, others.Fetch); err != nil {
		return err
	}
	if n.takesOver {
		n.routing.SettleUpgrade()
		return nil
	}
	refusedFiles, err := n.routing.Settle(n.runCtx, others, func(c *configs.Config) { n.apply(c, n.keytabs) })
	if refusedFiles {
		redirects, _ := n.routing.Redirects()
		n.status.ReloadRefused.Store(true)
		n.status.ReloadUnconfirmed.Store(len(redirects) > 0)
	}
	return err
}
