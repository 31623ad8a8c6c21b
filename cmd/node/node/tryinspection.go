package node

import (
	"context"

	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// tryInspection runs the self-test of inspect_transactions, which also tests the login's permission.
func tryInspection(ctx context.Context, b configs.EffectiveBucket, conn *backend.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, b.ConnectionTimeout)
	defer cancel()
	ask := func(q storedcode.Query) ([]string, error) { return catalogconn.Query(ctx, conn, q) }
	return inspect.Try(roundtrip.InspectionSelfTest, ask, new(roundtrip.Timings))
}
