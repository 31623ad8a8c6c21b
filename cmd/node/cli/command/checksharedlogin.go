package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// sharedLoginSample is how many clients of one login each node lists.
const sharedLoginSample = 500

// sharedLoginWarnings asks the running nodes for clients that use the login of a bucket that inspects transactions in cfg.
// The nodes need not have loaded cfg, so the warning can come before the grant. Package configs warns of mapped users.
func sharedLoginWarnings(ctx context.Context, client *adminclient.Client, cfg *configs.Config) (warnings []string) {
	buckets := slices.DeleteFunc(slices.Clone(cfg.EffectiveBuckets()), func(b configs.EffectiveBucket) bool { return !cfg.Inspects(b) || b.Username == "" })
	if len(buckets) == 0 || cfg.Auth.Mode == configs.AuthMapped {
		return nil
	}
	commands := []string{"SHOW POOLING"} // it also knows of clients that have left
	for _, b := range buckets {
		if command := fmt.Sprintf("SHOW CLIENTS WHERE user = %s LIMIT %d", sqlquote.String(b.Username), sharedLoginSample); !slices.Contains(commands, command) {
			commands = append(commands, command)
		}
	}
	tables, err := client.Console(ctx, "FLEET "+strings.Join(commands, "; FLEET "))
	if err != nil && len(tables) == 0 { // a fleet without gossip.secret_key refuses FLEET
		tables, _ = client.Console(ctx, strings.Join(commands, "; ")) // no node may be running
	}
	rows := status.Rows(tables...)
	for _, b := range buckets {
		text := status.SharedLoginText(b.Username)
		if slices.ContainsFunc(rows, func(r status.Row) bool {
			return r["bucket"] == b.ID && (configs.FoldName(r["user"]) == configs.FoldName(b.Username) || strings.HasSuffix(r["why"], text))
		}) {
			warnings = append(warnings, fmt.Sprintf("bucket %s: %s. %s", b.ID, text, status.SharedLoginRemedy))
		}
	}
	return warnings
}
