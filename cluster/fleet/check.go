package fleet

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/limits/redisledger"
)

// Check tests whether the configured Redis can store the ledger, and whether this node is
// compatible with the fleet that uses it. It writes the findings to out.
func Check(ctx context.Context, cfg *configs.Config, out io.Writer) error {
	if !cfg.Fleet() {
		_, err := fmt.Fprintln(out, "redis: not configured, skipped")
		return err
	}
	// Discard the Redis client's log, which only repeats the returned errors.
	redisledger.LogClient(slog.New(slog.DiscardHandler))
	settings, err := loadRedisSettings(cfg)
	if err != nil {
		return err
	}
	rc := settings.ledgerConfig()
	replicas := 0
	for _, f := range redisledger.Probe(ctx, rc, cfg.Redis.HeartbeatInterval) {
		replicas = f.Replicas
		switch {
		case errors.As(f.Err, new(x509.UnknownAuthorityError)):
			return fmt.Errorf("redis: %s: %w (set redis.tls_ca_file to the CA that issued the certificate of Redis)", f.Tried, f.Err)
		case f.Err != nil:
			return fmt.Errorf("redis: %s: %w", f.Tried, f.Err)
		case f.Warning != "":
			fmt.Fprintln(out, "warning: redis:", f.Warning)
		default:
			fmt.Fprintln(out, "redis: ok:", f.Tried)
		}
	}
	// For Sentinel and Cluster, the configuration alone gives this warning.
	if replicas > 0 && cfg.Limits.FailoverLag == 0 && rc.MasterName == "" && !rc.Cluster {
		fmt.Fprintln(out, "warning: redis: Redis has replicas, but limits.failover_lag is 0: after a failover, the former master may keep granting slots; set it to min-replicas-max-lag plus 2s")
	}
	l, err := settings.open(nil)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	r, err := l.Do(ctx, limits.Hello{})
	if err != nil {
		return err
	}
	here := paramsOf(cfg).Fingerprint()
	switch {
	case r.Status == limits.WrongType:
		return fmt.Errorf("redis: the key %s contains data that is not a ledger", rc.Key)
	case r.Status == limits.Empty:
		_, err = fmt.Fprintf(out, "redis: no ledger exists yet for gossip.cluster_name %s\n", cfg.Gossip.ClusterName)
	case r.Config != here:
		return fmt.Errorf("redis: the fleet %s is configured with %s, this node with %s", cfg.Gossip.ClusterName, r.Config, here)
	default:
		_, err = fmt.Fprintf(out, "redis: ok: the ledger for gossip.cluster_name %s matches this node's configuration\n", cfg.Gossip.ClusterName)
	}
	if warning := witnessWarning(ctx, cfg, l); warning != "" {
		fmt.Fprintln(out, "warning:", warning)
	}
	return err
}
