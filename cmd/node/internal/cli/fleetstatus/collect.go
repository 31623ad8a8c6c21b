// Package fleetstatus summarizes a fleet for `sluice status`. It uses only console commands, so
// the nodes may run different versions.
package fleetstatus

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/cmd/node/internal/admin/status"
	"sluice.internal/sluice.git/cmd/node/internal/cli/adminclient"
)

// answers are the rows of the FLEET SHOW commands that a Snapshot is made of.
type answers struct {
	versions, lists, buckets, queue, pauses []adminclient.Row
	health                                  []adminclient.Row // only from version 0.4.0
	asked                                   string            // the node that ran the commands
	askedHealth                             *status.Health    // its /health, if it lacks SHOW HEALTH
}

// blockedBuckets is how many buckets with a queue are searched for their oldest holder.
const blockedBuckets = 3

// Collect asks all nodes, through the node of c.
func Collect(ctx context.Context, c *adminclient.Client) (Snapshot, error) {
	var (
		a     answers
		local []adminclient.Row
	)
	failed := query(ctx, c, map[string]*[]adminclient.Row{
		"SHOW VERSION": &local, "FLEET SHOW VERSION": &a.versions, "FLEET SHOW LISTS": &a.lists, "FLEET SHOW BUCKETS": &a.buckets,
		"FLEET SHOW QUEUE LIMIT 2000": &a.queue, "FLEET SHOW PAUSES": &a.pauses, "FLEET SHOW HEALTH": &a.health,
	})
	for _, command := range []string{"SHOW VERSION", "FLEET SHOW VERSION", "FLEET SHOW BUCKETS", "FLEET SHOW LISTS", "FLEET SHOW QUEUE LIMIT 2000", "FLEET SHOW PAUSES"} {
		if err := failed[command]; err != nil {
			return Snapshot{}, explain(err)
		}
	}
	if len(local) > 0 {
		a.asked = local[0]["node"]
	}
	if !hasAnswer(a.health, a.asked) {
		r, _ := c.Health(ctx, "/health") // 503 has a body too; with admin.debug_addr the port may be unknown
		if h := new(status.Health); json.Unmarshal(r.Body, h) == nil && h.Node == a.asked {
			a.askedHealth = h
		}
	}
	s := summarize(a, time.Now())
	commands := map[string]*[]adminclient.Row{}
	var held [blockedBuckets][]adminclient.Row
	for _, b := range s.Buckets {
		if b.Waiting > 0 && b.InUse > 0 && len(commands) < blockedBuckets {
			commands["FLEET SHOW BACKENDS '"+strings.ReplaceAll(b.ID, "'", "''")+"' LIMIT 1"] = &held[len(commands)]
		}
	}
	query(ctx, c, commands) // the summary is still correct without holders
	for _, rows := range held {
		s.addHolder(rows)
	}
	return s, nil
}

// query runs commands concurrently, because each waits several seconds for a node that hangs.
func query(ctx context.Context, c *adminclient.Client, commands map[string]*[]adminclient.Row) map[string]error {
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
			*rows, failed[command] = adminclient.Rows(tables...), err
		})
	}
	running.Wait()
	return failed
}

func explain(err error) error {
	if e, ok := errors.AsType[*adminclient.CommandError](err); ok && strings.Contains(e.Text, "unknown command") {
		return errors.New("the node's version is too old for sluice status: " + e.Text)
	}
	return err
}

func hasAnswer(rows []adminclient.Row, node string) bool {
	for _, r := range rows {
		if r["node"] == node && r[adminclient.NodeError] == "" {
			return true
		}
	}
	return false
}
