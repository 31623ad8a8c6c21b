package redisledger

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// Config describes how to reach the ledger's Redis.
type Config struct {
	// Addrs are host:port of the one server, of the sentinels, or of some of
	// the cluster's nodes.
	Addrs []string
	// Username and Password authenticate to Redis itself, not to Sentinel. An empty
	// Username means the default user.
	Username, Password string
	// DB is the database number. Redis Cluster supports only 0.
	DB int
	// MasterName, if set, means that Addrs are sentinels, and names the master that they
	// monitor.
	MasterName                         string
	SentinelUsername, SentinelPassword string
	// Cluster means that Addrs are nodes of a Redis Cluster.
	Cluster bool
	// TLS is nil for unencrypted connections.
	TLS *tls.Config
	// PoolSize is the maximum number of connections; 0 means 4. A node has one call of
	// its own in flight, plus those that it relays.
	PoolSize int
	// A timeout of 0 selects the go-redis default. A call's context may end it earlier.
	DialTimeout, ReadTimeout, WriteTimeout time.Duration
	// Key is the Redis key of the fleet's hash; see [Key].
	Key string
	// Observe is called after each call, on the caller's goroutine, with the op's name,
	// the status or "ERROR", and the duration. It may be nil.
	Observe func(operation, status string, took time.Duration)
}

// Key returns the key of a fleet's ledger. The braces are a hash tag, which keeps the
// fleet's keys in one Redis Cluster slot.
func Key(cluster string) string { return "sluice:{" + cluster + "}:ledger" }

const defaultPoolSize = 4

// check validates c and returns all errors that it finds.
func (c Config) check() error {
	var errs []error
	if len(c.Addrs) == 0 {
		errs = append(errs, errors.New("no address"))
	}
	for _, a := range c.Addrs {
		if a == "" {
			errs = append(errs, errors.New("empty address"))
		}
	}
	switch {
	case c.Cluster && c.MasterName != "":
		errs = append(errs, errors.New("a Redis Cluster cannot be combined with Sentinel"))
	case c.Cluster && c.DB != 0:
		errs = append(errs, fmt.Errorf("database %d: Redis Cluster supports only database 0", c.DB))
	case !c.Cluster && c.MasterName == "" && len(c.Addrs) > 1:
		errs = append(errs, fmt.Errorf("%d addresses require either Redis Cluster or a Sentinel master name", len(c.Addrs)))
	}
	if c.DB < 0 {
		errs = append(errs, fmt.Errorf("database %d", c.DB))
	}
	if from := strings.IndexByte(c.Key, '{'); from < 0 || strings.IndexByte(c.Key[from:], '}') < 2 {
		errs = append(errs, fmt.Errorf("key %q has no hash tag {...}", c.Key))
	}
	return errors.Join(errs...)
}

// topologyReloadInterval is how often a Redis Cluster client reloads the slot map, so that it
// stops calling a failed master. The library's default of one minute would leave the
// fleet without its ledger for that long.
const topologyReloadInterval = 2 * time.Second

func (c Config) credentials() (username, password string) { return c.Username, c.Password }

// dial connects to a Redis server or a Sentinel. The default timeout and the keep-alive are those of the
// library's own dialer, whose TLS settings cannot change.
func (c Config) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	d := &net.Dialer{
		Timeout:         cmp.Or(c.DialTimeout, 5*time.Second),
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 5 * time.Second, Count: 3},
	}
	if c.TLS == nil {
		return d.DialContext(ctx, network, addr)
	}
	return (&tls.Dialer{NetDialer: d, Config: c.TLS}).DialContext(ctx, network, addr)
}

// client returns a client for the Redis deployment that c describes. It calls dial and login for
// each new connection.
func (c Config) client(login func() (username, password string), dial func(ctx context.Context, network, addr string) (net.Conn, error)) redis.UniversalClient {
	o := c.options()
	o.CredentialsProvider, o.Dialer = login, dial
	if !c.Cluster {
		return redis.NewUniversalClient(o)
	}
	cluster := o.Cluster()
	cluster.ClusterStateReloadInterval = topologyReloadInterval
	return redis.NewClusterClient(cluster)
}

func (c Config) options() *redis.UniversalOptions {
	pool := c.PoolSize
	if pool <= 0 {
		pool = defaultPoolSize
	}
	return &redis.UniversalOptions{
		Addrs: c.Addrs, Username: c.Username, Password: c.Password, DB: c.DB,
		MasterName: c.MasterName, SentinelUsername: c.SentinelUsername, SentinelPassword: c.SentinelPassword,
		IsClusterMode: c.Cluster, TLSConfig: c.TLS, PoolSize: pool,
		DialTimeout: c.DialTimeout, ReadTimeout: c.ReadTimeout, WriteTimeout: c.WriteTimeout,
		// The caller decides when to retry, using the op's sequence number. Cluster
		// redirections are not retries. The cluster client does retry a failed call, which
		// is harmless because ops tolerate duplicates.
		MaxRetries: -1, DialerRetries: 1, ContextTimeoutEnabled: true,
		// Avoid commands beyond the permissions listed in the package comment.
		Protocol: 2, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
}
