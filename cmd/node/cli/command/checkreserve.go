package command

import (
	"fmt"
	"slices"

	"sluice.internal/sluice.git/configs"
)

// reserveNotes returns a note if a pool deadlock could last until an operator ends it. That is not a warning,
// because programs with one connection cannot cause such a deadlock, and need no reserve.
func reserveNotes(cfg *configs.Config) []string {
	var ids []string
	for _, b := range cfg.EffectiveBuckets() {
		routed := func(has func(configs.Route) bool) bool {
			return slices.ContainsFunc(cfg.Routes, func(r configs.Route) bool { return has(r) && r.AppliesTo(b.ID) })
		}
		pools := b.Pooling == configs.PoolingTransaction || routed(func(r configs.Route) bool { return r.Pooling == configs.PoolingTransaction })
		ignores := b.IgnoresErrors || routed(func(r configs.Route) bool { return r.IgnoresErrors != nil && *r.IgnoresErrors })
		if pools && ignores && b.ReserveConnections == 0 {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	which := "bucket " + ids[0]
	if len(ids) > 1 {
		which += fmt.Sprintf(" and %d more", len(ids)-1)
	}
	return []string{"note: " + which + ": with ignores_errors, a pool deadlock has no time limit; if a program uses two connections at once, set reserve_connections to 2 per node"}
}
