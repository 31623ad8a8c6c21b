package command

import (
	"slices"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/plural"
)

// reserveNotes returns a note if a pool deadlock could last until an operator ends it. That is not a warning,
// because programs with one connection cannot cause such a deadlock, and need no reserve.
func reserveNotes(cfg *configs.Config) []string {
	var ids []string
	for _, b := range cfg.EffectiveBuckets() {
		ignores := b.IgnoresErrors || slices.ContainsFunc(cfg.Routes, func(r configs.Route) bool {
			return r.IgnoresErrors != nil && *r.IgnoresErrors && r.AppliesTo(b.ID)
		})
		if cfg.PoolsTransactions(b) && ignores && b.ReserveConnections == 0 {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return []string{"note: bucket " + plural.List(ids, 1) + ": with ignores_errors, a pool deadlock has no time limit; if a program uses two connections at once, set reserve_connections to 2 per node"}
}
