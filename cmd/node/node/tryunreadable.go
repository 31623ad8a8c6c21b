package node

import (
	"context"
	"errors"
	"strconv"

	"sluice.internal/sluice.git/actors/bucket/catalogconn"
	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/configs"
)

// listUnreadable records the code that would pin its callers. It looks in conn's database if the bucket lists its
// databases, and otherwise in the first user databases that the login can open. The results only select advice, so a
// query that fails does not fail the connection test.
func (t *Trial) listUnreadable(ctx context.Context, c *configs.Config, b configs.EffectiveBucket, conn *backend.Conn) {
	ctx, cancel := context.WithTimeout(ctx, b.ConnectionTimeout)
	defer cancel()
	ask := func(q storedcode.Query) ([]string, error) { return catalogconn.Query(ctx, conn, q) }
	databases := []string{conn.Answer.Database}
	if len(b.Databases) == 0 {
		databases, _ = ask(storedcode.Query{Text: "SELECT TOP " + strconv.Itoa(MaxTriedDatabases) +
			" name FROM sys.databases WHERE database_id > 4 AND name <> N'rdsadmin' AND HAS_DBACCESS(name) = 1 ORDER BY name"})
	}
	for _, database := range databases {
		modules, err := storedcode.ListUnreadable(database, c.Pool.StatelessProcedures.Names(), ask)
		if errors.Is(err, storedcode.ErrPermission) {
			t.HiddenDatabases = append(t.HiddenDatabases, database)
		}
		t.Unreadable = append(t.Unreadable, modules...)
	}
}
