package node

import (
	"context"
	"errors"
	"slices"

	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// detectRDS finds out whether conn leads to Amazon RDS, and if so whether its login can read definitions. The
// results only select advice, so a query that fails does not fail the connection test.
func (t *Trial) detectRDS(ctx context.Context, b configs.EffectiveBucket, conn *backend.Conn) {
	ctx, cancel := context.WithTimeout(ctx, b.ConnectionTimeout)
	defer cancel()
	ask := func(q storedcode.Query) ([]string, error) { return catalogconn.Query(ctx, conn, q) }
	if !t.RDS && !rds.IsEndpoint(b.Host) {
		if rows, err := ask(storedcode.Query{Text: rds.Query}); err != nil || !slices.Equal(rows, []string{"1"}) {
			return
		}
	}
	t.RDS = true
	if len(b.Databases) == 0 { // the login's default database need not be one that clients use
		return
	}
	err := storedcode.Try(roundtrip.CatalogStamp, conn.Answer.Database, ask, new(roundtrip.Timings))
	if errors.Is(err, storedcode.ErrPermission) {
		t.LacksDefinitions = true
	}
}
