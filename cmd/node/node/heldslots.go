package node

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/configs"
)

// A reload waits up to oldConnectionsWait for a bucket's previous server to close its connections.
const (
	oldConnectionsWait = time.Second
	oldConnectionsPoll = 10 * time.Millisecond
)

// oldConnectionsText appears in each warning of warnOfOldConnections, so that ReloadReplaced can recognize them.
const oldConnectionsText = "connections to the previous server keep their slots until it closes them"

// warnOfOldConnections runs after a reload. For each bucket with a new address, it waits briefly for
// the connections to the old address to close. If some remain, it logs and returns a warning that
// suggests CONFIRM SERVER. Those connections still occupy slots, because the two addresses may be the
// same server.
func warnOfOldConnections(old, now *configs.Config, buckets []status.Bucket, log *slog.Logger) (warnings []string) {
	reloaded := time.Now()
	before := map[string]configs.EffectiveBucket{}
	for _, b := range old.EffectiveBuckets() {
		before[b.ID] = b
	}
	for _, b := range now.EffectiveBuckets() {
		was, existed := before[b.ID]
		address, i := newAddress(was, b), slices.IndexFunc(buckets, func(running status.Bucket) bool { return running.ID == b.ID })
		if !existed || address == "" || i < 0 {
			continue
		}
		census := buckets[i].Gauges.Census.Load()
		for census.Elsewhere(address, reloaded) > 0 && time.Since(reloaded) < oldConnectionsWait {
			time.Sleep(oldConnectionsPoll)
		}
		if held := census.Elsewhere(address, reloaded); held > 0 {
			w := fmt.Sprintf("bucket %s: %s. If it hangs or its clients fill the pool, and %s is a different server, run: %s",
				b.ID, oldConnectionsText, address, status.ConfirmServerCommand(b.ID, address, now.Fleet()))
			log.Warn(w, "slots", held)
			warnings = append(warnings, w)
		}
	}
	return warnings
}

// newAddress returns the first server address that a bucket has in now but not in old, or "".
func newAddress(old, now configs.EffectiveBucket) string {
	if old.Addr() != now.Addr() {
		return now.Addr()
	}
	for _, address := range now.FailoverHosts {
		if !slices.Contains(old.FailoverHosts, address) {
			return address
		}
	}
	return ""
}
