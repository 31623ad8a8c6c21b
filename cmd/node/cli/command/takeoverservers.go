package command

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/adminclient"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/cmd/node/node/changetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/routing/directory"
)

// runningHealthTimeout limits the request for the running node's health.
const runningHealthTimeout = 10 * time.Second

// tryWorkingServers fails if this binary cannot connect to a server that works for the running node. That node
// cannot know how another version treats its files. Its /health says which servers work.
// If it does not respond there, as after a change of that port, nothing is tested.
func tryWorkingServers(ctx context.Context, src configs.Sources, cfg *configs.Config) error {
	servers, err := workingServers(runningHealth(ctx, src), src.Files, cfg)
	if err != nil {
		return err
	}
	if err := changetest.Run(ctx, servers); err != nil {
		return fmt.Errorf("%w\ncorrect backend_tls, and upgrade again. To stop using those servers, first apply the settings with sluice reload", err)
	}
	return nil
}

// runningHealth returns the zero value if the node does not respond.
func runningHealth(ctx context.Context, src configs.Sources) (h status.Health) {
	ctx, cancel := context.WithTimeout(ctx, runningHealthTimeout)
	defer cancel()
	if client, err := adminclient.New(adminclient.Options{Sources: src, Chosen: true}); err == nil {
		r, _ := client.Health(ctx, "/health") // status 503 has a body too
		_ = json.Unmarshal(r.Body, &h)
	}
	return h
}

// workingServers returns the servers of cfg for which the running node reports no error.
func workingServers(h status.Health, files []string, cfg *configs.Config) (servers []changetest.Server, _ error) {
	working := map[string]bool{} // by address
	for _, b := range h.Buckets {
		if b.Error == "" || b.Status == "stalled" || b.Status == "full" {
			working[strings.ToLower(b.Address)] = true
		}
	}
	edited := slices.ContainsFunc(files, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || info.ModTime().After(h.Started)
	})
	for _, b := range cfg.EffectiveBuckets() {
		if !b.BackendTLS.Mode.Verifies() && !edited { // nothing can differ, so spare the server a connection beyond the limit
			continue
		}
		t, err := node.Target(cfg, b)
		if err != nil {
			return nil, err
		}
		for _, address := range t.Addresses() {
			if working[strings.ToLower(address)] {
				servers = append(servers, changetest.Server{Name: "bucket " + b.ID, New: changetest.Handshake(t, address)})
			}
		}
	}
	if t := directory.ValidatedServer(cfg); t != nil && h.Directory != nil && h.Directory.Error == "" {
		servers = append(servers, changetest.Server{Name: "directory", New: changetest.Handshake(t, t.Address)})
	}
	return servers, nil
}
