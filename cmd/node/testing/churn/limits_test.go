package churn

import (
	"slices"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/observation/history"
	"sluice.internal/sluice.git/observation/readiness"
)

// statedLimits has the largest permitted length of each field or metric that may outgrow the first round.
type statedLimits map[string]int

// limitsFor returns the limits of a node that has had the given number of bucket IDs, and exports the given number of
// series. Add a line only for a cache whose code enforces a limit, and name that limit.
func limitsFor(bucketIDs, series int) statedLimits {
	const (
		appLabels    = 100 + 1                           // telemetry.maxApps, and "other"
		cachedCode   = storedcode.DefaultCacheBytes / 96 // each value costs at least storedcode.slotBytes
		observedKeys = 4096                              // readiness.maxPools
	)
	statementsPerShard := configs.Defaults().Admin.Statements/16 + 1
	return statedLimits{
		"clienterrors.Log.entries":             100,   // clienterrors.maxEntriesPerCause
		"codeevents.journal.entries":           16384, // codeevents.maxEntries
		"codeevents.journal.index":             16384,
		"dnscache.Cache.names":                 4096,                                  // dnscache.maxNames
		"history.UseSeries.Periods":            20 * int(history.Length/history.Step), // history.useSize bytes for each step of a day
		"onlookers.Registry.surveys":           16384,                                 // onlookers.maxEntries
		"readiness.period.apps":                readiness.MaxApps,
		"readiness.period.other":               1,
		"readiness.pools.byLogin":              observedKeys,
		"readiness.pools.databases":            observedKeys,
		"readiness.pools.users":                observedKeys,
		"readiness.recentKeys.keys":            observedKeys,
		"reclaim.Clients.habits":               1024, // reclaim.maxApplications
		"serverstate.Cache.known":              2048, // serverstate.cacheSize
		"statement.textSlot.text":              1,    // in an array of statement.textSlots
		"status.cached.value":                  1,
		"storedcode.Library.popular":           28, // storedcode.maxPopular
		"storedcode.Library.views":             cachedCode,
		"storedcode.partition.lru":             cachedCode,
		"storedcode.searchOverlap.changed":     2 * 16384, // storedcode.maxDiffObjects, and one more diff
		"tablestore.Checks.results":            8192,      // tablestore.maxChecks
		"tenantstats.topSketch.byKey":          512,       // tenantstats.capacity
		"tenantstats.topSketch.lightest":       512,
		"workload.shapeCacheShard.byHash":      256, // workload.maxTexts
		"workload.statsShard.cells":            statementsPerShard,
		"workload.statsShard.currentCells":     statementsPerShard,
		"workload.statsShard.previousCells":    statementsPerShard,
		"workload.statsShard.weights":          statementsPerShard,
		"telemetry.appNames.known":             appLabels - 1,
		"metric proxy_observed_pins_total":     appLabels, // for each reason, and the test has one
		"metric proxy_observed_requests_total": appLabels,

		// These have a fixed number of places, and fill each at its first use.
		"roundtrip.Counters.series":           1,
		"metric proxy_node_round_trips_total": 2 * len(slices.Collect(roundtrip.Kinds())),

		// These hold the series, which are counted for each metric.
		"telemetry.Metrics.names":       series,
		"telemetry.Metrics.set":         series,
		"telemetry.counterCache.byName": series,

		"agreement.Servers.byID":    1 + 128, // the remaining bucket, and agreement.maxRemoved
		"agreement.Servers.removed": 128,

		// The slot protocol keeps a record of each bucket ID that the process has served (see limits/DESIGN.md).
		"keeper.Registry.buckets":        bucketIDs,
		"limits.Node.buckets":            bucketIDs,
		"limits.Node.names":              bucketIDs,
		"limits.View.Buckets":            bucketIDs,
		"limits.configuredLimits.limits": bucketIDs,
	}
}
