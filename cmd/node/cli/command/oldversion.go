package command

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
)

// oldVersionTimeout limits the requests of describeOldVersion.
const oldVersionTimeout = 10 * time.Second

// describeOldVersion asks the process that still serves the node's ports. The result is zero if it has this version,
// and so tests the files itself, or if it does not respond, as after a change of its port.
func describeOldVersion(ctx context.Context, src configs.Sources, cfg *configs.Config) (old node.OldVersion) {
	ctx, cancel := context.WithTimeout(ctx, oldVersionTimeout)
	defer cancel()
	client, err := adminclient.New(adminclient.Options{Sources: src, Chosen: true})
	if err != nil {
		return old
	}
	r, _ := client.Health(ctx, "/health") // status 503 has a body too
	if json.Unmarshal(r.Body, &old.Health) != nil || old.Health.Version == programVersion() {
		return node.OldVersion{}
	}
	loaded, files := old.Health.Started, slices.Clone(src.Files)
	r, _ = client.Debug(ctx, http.MethodGet, "/debug/metrics", nil, "") // without it, the start is the latest known load
	for line := range strings.Lines(string(r.Body)) {
		value, found := strings.CutPrefix(line, "proxy_config_last_reload_success_timestamp_seconds ")
		if seconds, err := strconv.ParseFloat(strings.TrimSpace(value), 64); found && err == nil {
			loaded = time.Unix(int64(seconds), 0)
		}
	}
	for _, b := range cfg.EffectiveBuckets() {
		files = append(files, b.BackendTLS.CAFile)
	}
	old.Edited = slices.ContainsFunc(files, func(path string) bool { return changedAt(path).After(loaded) })
	return old
}
