package configs

import (
	"os"
	"strings"
	"time"
)

// Defaults returns the default configuration. It has no buckets, so it is not valid yet.
func Defaults() *Config {
	c := staticDefaults()
	c.resolve()
	return c
}

// staticDefaults returns the defaults that depend on neither the machine nor other keys.
func staticDefaults() *Config {
	return &Config{
		Proxy: Proxy{
			ListenAddr:          "0.0.0.0",
			ListenPort:          defaultTDSPort,
			IdleTimeout:         time.Minute,
			QueueTimeout:        defaultQueueTimeout,
			MaxQueueSize:        10000, // all tenants of a bucket may send their first request at once
			Pooling:             PoolingSession,
			MARSMemory:          defaultMemoryBudget,
			HealthCheckInterval: 15 * time.Second,
			HealthCheckPort:     8080,
			MetricsPort:         9090,
			// The load balancer must reach /health. /debug on the same port
			// answers loopback peers or admin.token only.
			AdminAddr:       "0.0.0.0",
			LoginTimeout:    15 * time.Second,
			ClientKeepAlive: 30 * time.Second,
			PacketSizeLimit: 8000,
		},
		TLS:        TLS{Mode: TLSOptional, MinVersion: "1.2", Strict: true},
		BackendTLS: BackendTLS{MinVersion: "1.2"},
		Auth:       Auth{Mode: AuthPassthrough, ReverifyAfter: 10 * time.Minute},
		Directory:  Directory{Key: DirectoryByDatabase, RefreshInterval: 30 * time.Second, MaxRemovedPercent: 10},
		Fairness:   Fairness{Tenant: TenantOff},
		Clients:    Clients{MaxHandshakes: 1000},
		Pool: Pool{
			MaxLifetime:       time.Hour,
			MaxParallelLogins: 64,
			Enclaves:          true,
			DeadServerTimeout: 12 * time.Second,
			// SQL Server sends its first keepalive probe after 30 s of silence, and then ten more, a second apart.
			ServerKeepAlive: 40 * time.Second,
			ResetCheck:      true,
			CleanTimeout:    5 * time.Second,
			Procedures:      ProceduresRead,
			AskTransactions: AskAuto,
			IdentityHold:    10 * time.Millisecond,

			CodeChecksPerSecond: 10,
			CodeCacheMemory:     defaultMemoryBudget,
			SavedTableMemory:    defaultMemoryBudget,
		},
		Errors: Errors{Style: ErrorStyleSluice},
		Log:    Log{Level: "info", Format: "text", ClientSlow: 5 * time.Second},
		Admin:  Admin{Database: "sluice", Statements: 500},
		Redis: Redis{
			PoolSize:          20,
			DialTimeout:       5 * time.Second,
			ReadTimeout:       3 * time.Second,
			WriteTimeout:      3 * time.Second,
			HeartbeatInterval: 3 * time.Second,
		},
		Gossip: Gossip{
			BindAddr:    "0.0.0.0",
			BindPort:    7946,
			PeerPort:    7947,
			ClusterName: "sluice",
			Preset:      GossipLAN,
		},
		Recovery:        Recovery{Enabled: true},
		Limits:          Limits{HoldTime: 45 * time.Second, LoanTime: 10 * time.Second, Guard: true},
		ShutdownTimeout: 30 * time.Second,

		ConfirmRedirects: true,
	}
}

// resolve fills in the defaults that depend on the machine or on other keys.
func (c *Config) resolve() {
	if c.Proxy.InstanceID == "" {
		name, err := os.Hostname()
		if err != nil || name == "" {
			name = "sluice" // a machine without a name still needs one in its logs
		}
		c.Proxy.InstanceID = name
	}
	c.Log.Level, c.Log.Format = strings.ToLower(c.Log.Level), strings.ToLower(c.Log.Format)
	if c.Log.Level == "warning" { // a common spelling in other products
		c.Log.Level = "warn"
	}
	if c.Pool.MaxIdleTime == 0 {
		c.Pool.MaxIdleTime = c.Proxy.IdleTimeout
	}
	for i := range c.Buckets {
		if c.Buckets[i].Port == 0 && !strings.Contains(c.Buckets[i].Host, `\`) && !c.origins.has(bucketKey(i, "port")) {
			c.Buckets[i].Port = defaultTDSPort
		}
	}
}
