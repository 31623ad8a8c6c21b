package admincmd

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// Snapshot is a fleet's summary that can be printed.
type Snapshot struct{ fleetsummary.Snapshot }

// CollectStatus queries all nodes through the node that c calls.
func CollectStatus(ctx context.Context, c *adminclient.Client) (Snapshot, error) {
	var (
		a     fleetsummary.Responses
		local []status.Row
	)
	failed := query(ctx, c, map[string]*[]status.Row{
		"SHOW VERSION": &local, "FLEET SHOW VERSION": &a.Versions, "FLEET SHOW LISTS": &a.Lists, "FLEET SHOW BUCKETS": &a.Buckets,
		"FLEET SHOW QUEUE LIMIT 2000": &a.Queue, "FLEET SHOW PAUSES": &a.Pauses, "FLEET SHOW HEALTH": &a.Health,
		"FLEET SHOW ERRORS": &a.Errors, "FLEET SHOW POOLING": &a.Pooling, "FLEET SHOW TIMEOUTS": &a.Outcomes, "FLEET SHOW BLOCKERS": &a.Blockers,
	})
	for _, command := range []string{"SHOW VERSION", "FLEET SHOW VERSION", "FLEET SHOW BUCKETS", "FLEET SHOW LISTS", "FLEET SHOW QUEUE LIMIT 2000", "FLEET SHOW PAUSES", "FLEET SHOW HEALTH", "FLEET SHOW TIMEOUTS"} {
		if err := failed[command]; err != nil {
			return Snapshot{}, err
		}
	}
	if len(local) > 0 {
		a.Asked = local[0]["node"]
	}
	commands := map[string]*[]status.Row{}
	for _, id := range fleetsummary.Summarize(a, time.Now()).BlockedBuckets() {
		commands["FLEET SHOW BACKENDS "+sqlquote.String(id)+" LIMIT 2000"] = &a.Backends
	}
	query(ctx, c, commands) // ignore errors: the summary is still correct without the clients that hold connections
	return Snapshot{fleetsummary.Summarize(a, time.Now())}, nil
}

// query runs commands concurrently, because each can wait several seconds for a node that hangs. It appends each
// command's rows to its slice, and returns the errors by command.
func query(ctx context.Context, c *adminclient.Client, commands map[string]*[]status.Row) map[string]error {
	var (
		mu      sync.Mutex
		running sync.WaitGroup
	)
	failed := map[string]error{}
	for command, rows := range commands {
		running.Go(func() {
			tables, err := c.Console(ctx, command)
			mu.Lock()
			defer mu.Unlock()
			*rows, failed[command] = append(*rows, status.Rows(tables...)...), err
		})
	}
	running.Wait()
	return failed
}
