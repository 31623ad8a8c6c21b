package configs

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bucket is one SQL Server instance as configured. A nil pointer inherits its value;
// [Config.Effective] returns the resolved values.
type Bucket struct {
	ID                 string         `mapstructure:"id"`
	FormerID           string         `mapstructure:"former_id"`
	Host               string         `mapstructure:"host"`
	Port               int            `mapstructure:"port" default:"1433"`
	FailoverHosts      []string       `mapstructure:"failover_hosts"`
	Database           string         `mapstructure:"database"`
	Databases          []string       `mapstructure:"databases"`
	Username           string         `mapstructure:"username"`
	Password           Secret         `mapstructure:"password"`
	PasswordFile       string         `mapstructure:"password_file"`
	KeytabFile         string         `mapstructure:"keytab_file"`
	MaxConnections     int            `mapstructure:"max_connections" default:"required"`
	ReserveConnections *int           `mapstructure:"reserve_connections" default:"pool.reserve_connections"`
	MinIdle            *int           `mapstructure:"min_idle" default:"pool.min_idle"`
	MaxIdleTime        *time.Duration `mapstructure:"max_idle_time" default:"pool.max_idle_time"`
	MaxLifetime        *time.Duration `mapstructure:"max_lifetime" default:"pool.max_lifetime"`
	ConnectionTimeout  *time.Duration `mapstructure:"connection_timeout" default:"15s"`
	QueueTimeout       *time.Duration `mapstructure:"queue_timeout" default:"proxy.queue_timeout"`
	MaxQueueSize       *int           `mapstructure:"max_queue_size" default:"proxy.max_queue_size"`
	LoginRate          *int           `mapstructure:"login_rate" default:"pool.login_rate"`
	BackendTLS         *BackendTLS    `mapstructure:"backend_tls"`
	Pooling            PoolingMode    `mapstructure:"pooling" default:"proxy.pooling"`
	Pins               *Pins          `mapstructure:"pins"`
	IgnoresErrors      bool           `mapstructure:"ignores_errors"`

	InspectTransactions *bool          `mapstructure:"inspect_transactions" default:"pool.inspect_transactions"`
	IdleBlockerTimeout  *time.Duration `mapstructure:"idle_blocker_timeout" default:"proxy.idle_blocker_timeout"`

	Timeouts `mapstructure:",squash"`
}

// EffectiveBucket is a bucket with all inherited values filled in. Copies share only FailoverHosts,
// Databases and Pins, which must not be modified.
type EffectiveBucket struct {
	ID            string
	SlotsID       string // the bucket's name in the ledger: FormerID, or ID
	Host          string
	Port          int      // 0: SQL Server Browser reports the port of Instance
	Instance      string   // "" for the default instance
	FailoverHosts []string // each as host:port or host\instance
	Databases     []string // the values of the keys database and databases, in that order
	Username      string
	Password      Secret
	KeytabFile    string // used instead of Password; Username is then the principal, or empty

	MaxConnections     int           // backend connections open at a time, idle ones included
	ReserveConnections int           // the part of MaxConnections that is used only while no request completes
	MinIdle            int           // idle backends kept ready, at most MaxConnections
	MaxIdleTime        time.Duration // always positive
	MaxLifetime        time.Duration // 0: no limit
	ConnectionTimeout  time.Duration // covers connect and login together; always positive
	QueueTimeout       time.Duration // 0: a request may not wait
	LoginWait          time.Duration // maximum wait of a client during login, > 0
	MaxQueueSize       int           // 0: no limit
	LoginRate          int           // logins per second; 0: no limit
	BackendTLS         BackendTLS    // its Mode and ServerName are always filled in
	TrustsOnlyLoopback bool          // the mode skips validation only because the servers are on loopback
	Pooling            PoolingMode   // the client's route can override this mode
	Pins               Pins          // the client's route can override these settings
	IgnoresErrors      bool          // the client's route can override this setting

	InspectTransactions bool // as configured; see [Config.Inspects]
	IdleBlockerTimeout  time.Duration

	Timeouts ClientTimeouts // the client's route or user can override these timeouts

	authorities caDigest // of BackendTLS.CAFile; zero if the mode does not use that file
}

// defaultConnectionTimeout bounds connect plus login of one backend.
const defaultConnectionTimeout = 15 * time.Second

const (
	defaultQueueTimeout = 30 * time.Second
	// defaultLoginWait lets the error reach drivers before their 15 s connection timeout expires.
	defaultLoginWait = 12 * time.Second
)

// loginWait returns how long a login to bucket e may wait. The result is proxy.login_wait if that
// is set. Otherwise it is the longest of defaultLoginWait, the queue timeout and the connection
// timeout. Each of the two timeouts counts only if it differs from its default.
func (c *Config) loginWait(e EffectiveBucket) time.Duration {
	if own := c.Proxy.LoginWait; own != nil && *own > 0 {
		return *own
	}
	wait := defaultLoginWait
	if e.QueueTimeout != defaultQueueTimeout {
		wait = max(wait, e.QueueTimeout)
	}
	if e.ConnectionTimeout != defaultConnectionTimeout {
		wait = max(wait, e.ConnectionTimeout)
	}
	return wait
}

// defaultTDSPort is SQL Server's default port.
const defaultTDSPort = 1433

// Addr returns host:port for a dial, or host\instance if the port is not configured.
func (b EffectiveBucket) Addr() string {
	if b.Port == 0 && b.Instance != "" {
		return b.Host + `\` + b.Instance
	}
	return net.JoinHostPort(b.Host, strconv.Itoa(b.Port))
}

// Effective returns b with the values it inherits from Proxy, Pool and
// BackendTLS.
func (c *Config) Effective(b Bucket) EffectiveBucket {
	e := EffectiveBucket{
		ID: b.ID, SlotsID: cmp.Or(b.FormerID, b.ID),
		Databases: b.DistinctDatabases(),
		Username:  b.Username, Password: b.Password, KeytabFile: b.KeytabFile,
		MaxConnections:     b.MaxConnections,
		MinIdle:            or(b.MinIdle, min(c.Pool.MinIdle, b.MaxConnections)),
		MaxIdleTime:        or(b.MaxIdleTime, c.maxIdleTime()),
		MaxLifetime:        or(b.MaxLifetime, c.Pool.MaxLifetime),
		ConnectionTimeout:  or(b.ConnectionTimeout, defaultConnectionTimeout),
		QueueTimeout:       or(b.QueueTimeout, c.Proxy.QueueTimeout),
		MaxQueueSize:       or(b.MaxQueueSize, c.Proxy.MaxQueueSize),
		ReserveConnections: or(b.ReserveConnections, c.Pool.ReserveConnections),
		LoginRate:          or(b.LoginRate, c.Pool.LoginRate),
		BackendTLS:         c.backendTLS(b),
		Pooling:            cmp.Or(b.Pooling, c.Proxy.Pooling),
		Pins:               b.Pins.inheritFrom(Pins{}),
		IgnoresErrors:      b.IgnoresErrors,
		Timeouts:           c.ClientTimeouts(-1, -1, b),
	}
	e.LoginWait = c.loginWait(e)
	e.InspectTransactions = or(b.InspectTransactions, c.Pool.InspectTransactions)
	e.IdleBlockerTimeout = or(b.IdleBlockerTimeout, c.Proxy.IdleBlockerTimeout)
	e.TrustsOnlyLoopback = e.BackendTLS.Mode.trustsAnyServer() && !b.hasTLSMode()
	if e.BackendTLS.Mode.Verifies() {
		e.authorities = c.caFiles[e.BackendTLS.CAFile].digest
	}
	e.setAddresses(b)
	return e
}

// EffectiveBuckets returns every bucket with its inherited values, in
// configuration order.
func (c *Config) EffectiveBuckets() []EffectiveBucket {
	all := make([]EffectiveBucket, len(c.Buckets))
	for i, b := range c.Buckets {
		all[i] = c.Effective(b)
	}
	return all
}

// Bucket returns the bucket with the given id, ignoring case.
func (c *Config) Bucket(id string) (EffectiveBucket, bool) {
	for _, b := range c.Buckets {
		if strings.EqualFold(b.ID, id) {
			return c.Effective(b), true
		}
	}
	return EffectiveBucket{}, false
}

func (c *Config) maxIdleTime() time.Duration {
	if c.Pool.MaxIdleTime > 0 {
		return c.Pool.MaxIdleTime
	}
	return c.Proxy.IdleTimeout
}

func (c *Config) backendTLS(b Bucket) BackendTLS {
	t := c.BackendTLS
	if own := b.BackendTLS; own != nil {
		t.Mode = cmp.Or(own.Mode, t.Mode)
		t.CAFile = cmp.Or(own.CAFile, t.CAFile)
		t.ServerName = cmp.Or(own.ServerName, t.ServerName)
		t.MinVersion = cmp.Or(own.MinVersion, t.MinVersion)
		t.AllowSHA1 = t.AllowSHA1 || own.AllowSHA1
		t.AllowRSAKeyExchange = t.AllowRSAKeyExchange || own.AllowRSAKeyExchange
	}
	t.Mode = cmp.Or(t.Mode, b.defaultTLSMode())
	if t.ServerName == "" {
		t.ServerName, _, _ = strings.Cut(b.Host, `\`)
	}
	return t
}

// ListedDatabases yields the names in Database and Databases.
func (b Bucket) ListedDatabases(yield func(string) bool) {
	if b.Database != "" && !yield(b.Database) {
		return
	}
	for _, name := range b.Databases {
		if name != "" && !yield(name) {
			return
		}
	}
}

// DistinctDatabases returns the databases that a bucket lists, without duplicates.
func (b Bucket) DistinctDatabases() []string {
	var names []string
	seen := make(map[string]struct{}, len(b.Databases))
	for name := range b.ListedDatabases {
		if seen[FoldName(name)] = struct{}{}; len(seen) > len(names) {
			names = append(names, name)
		}
	}
	return names
}

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(have string) bool { return strings.EqualFold(have, s) })
}

func or[T any](p *T, inherited T) T {
	if p != nil {
		return *p
	}
	return inherited
}
