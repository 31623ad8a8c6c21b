package command

import (
	"errors"
	"fmt"
	"slices"

	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/cmd/node/node"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/rds"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// sqlServer2012 is the first major version with CONCAT, which Sluice's own queries use in transaction pooling.
const sqlServer2012 = 11

// platformWarnings returns the warnings that depend on a server's version and on where it runs.
// tried and failure are the results of node.TryServer, or zero without a connection test.
func platformWarnings(cfg *configs.Config, b configs.EffectiveBucket, tried node.Trial, failure error) (warnings []string) {
	warn := func(format string, args ...any) {
		warnings = append(warnings, "bucket "+b.ID+": "+fmt.Sprintf(format, args...))
	}
	if v := tried.MajorVersion; v != 0 && v < sqlServer2012 && usesTxPoolingOrObserve(cfg, b) {
		warn("the server has version %d, but transaction pooling needs SQL Server 2012 or later: Sluice's own queries fail, and clients stay pinned; set pooling to session", v)
	}
	switch err := tried.InspectionFailure; {
	case errors.Is(err, inspect.ErrPermission):
		warn("inspect_transactions has no effect, because %s", inspect.PermissionAdvice(b.Username))
	case err != nil:
		warn("inspect_transactions has no effect: %v; run sluice verify", err)
	}
	if !tried.RDS && !rds.IsEndpoint(b.Host) {
		return warnings
	}
	if isCannotOpenDatabase(failure) || tried.LacksDefinitions && usesTxPoolingOrObserve(cfg, b) {
		warn("the bucket's login cannot read the definitions in all of its databases; on Amazon RDS, %s", rds.Grants(b.Username))
	}
	// Warn only if no connection succeeded. Otherwise the system's trust store evidently has the CA.
	if t := b.BackendTLS; t.Mode.Verifies() && t.CAFile == "" && tried.Address == "" && !tried.RDS {
		warn("Amazon RDS has its own certificate authorities; set backend_tls.ca_file to their bundle, %s, as in docs/aws.md", rds.BundleAddress)
	}
	if b.QueueTimeout <= rds.FailoverTime && usesTxPoolingOrObserve(cfg, b) {
		warn("queue_timeout is %s, but a Multi-AZ failover of Amazon RDS typically takes up to %s; raise it so that requests wait instead of failing", b.QueueTimeout, rds.FailoverTime)
	}
	return warnings
}

// usesTxPoolingOrObserve reports whether any client of b can be in transaction pooling or observe mode.
func usesTxPoolingOrObserve(cfg *configs.Config, b configs.EffectiveBucket) bool {
	return b.Pooling != configs.PoolingSession || slices.ContainsFunc(cfg.Routes, func(r configs.Route) bool {
		return r.Pooling != "" && r.Pooling != configs.PoolingSession && (r.Bucket == "" || configs.FoldName(r.Bucket) == configs.FoldName(b.ID))
	})
}

func isCannotOpenDatabase(err error) bool {
	rejected, ok := errors.AsType[*backend.LoginError](err)
	return ok && slices.ContainsFunc(rejected.Errors, func(e *tds.ServerError) bool { return e.Number == refusal.CannotOpenDatabase })
}
