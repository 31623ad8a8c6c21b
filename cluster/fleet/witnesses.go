package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/actors/keeper"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
)

// WitnessProblem describes a node that lacks a majority of its witnesses. It returns "" if none is missing.
func WitnessProblem(missing []string) string {
	if len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("a majority of the witnesses is missing (%s), so a Redis outage longer than limits.hold_time would disconnect "+
		"every client that holds a server connection, and roll back its open transaction. Start the missing nodes, or check their "+
		"network and proxy.instance_id. Renaming a node drains it, which disconnects its clients", strings.Join(missing, ", "))
}

// witnessWarning returns a warning if cfg's node is not a witness, and the ledger lacks a majority of the witnesses.
// A witness gets no warning, because the first nodes of every new fleet lack that majority.
func witnessWarning(ctx context.Context, cfg *configs.Config, ledger keeper.Ledger) string {
	p, name := paramsOf(cfg), cfg.Proxy.InstanceID
	if len(p.Witnesses) == 0 || slices.Contains(p.Witnesses, name) {
		return ""
	}
	reply, err := ledger.Do(ctx, limits.List{Brief: true})
	if err != nil {
		return fmt.Sprintf("could not look for the witnesses in the ledger: %v", err)
	}
	missing := slices.Sorted(slices.Values(p.Witnesses))
	for session := range reply.Sessions {
		missing = slices.DeleteFunc(missing, func(w string) bool { return w == session.Name() })
	}
	if len(p.Witnesses)-len(missing) >= p.Quorum() {
		return ""
	}
	return fmt.Sprintf("this node's name, %s, is not in limits.witnesses, and %s", name, WitnessProblem(missing))
}
