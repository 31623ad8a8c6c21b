package configs

import "time"

// Redis is the connection to the ledger of the fleet: a single server (Addr), a
// server monitored by Sentinel (Addrs, MasterName) or a Redis Cluster (Addrs,
// Cluster).
type Redis struct {
	Addr             string   `mapstructure:"addr" usage:"host:port of Redis (empty: standalone node, unless redis.addrs is set)"`
	Addrs            []string `mapstructure:"addrs" usage:"host:port of several Sentinels or Cluster nodes, separated by commas, instead of redis.addr"`
	MasterName       string   `mapstructure:"master_name" usage:"name of the master that the Sentinels at redis.addrs monitor"`
	Cluster          bool     `mapstructure:"cluster" usage:"redis.addrs are nodes of a Redis Cluster"`
	Username         string   `mapstructure:"username" live:"true" usage:"Redis user (empty: the default user)"`
	Password         Secret   `mapstructure:"password" live:"true"`
	PasswordFile     string   `mapstructure:"password_file" live:"true" usage:"file that contains redis.password"`
	SentinelUsername string   `mapstructure:"sentinel_username" usage:"user name for the Sentinels"`
	SentinelPassword Secret   `mapstructure:"sentinel_password"`

	SentinelPasswordFile string `mapstructure:"sentinel_password_file" usage:"file that contains redis.sentinel_password"`

	DB                int           `mapstructure:"db" usage:"Redis database number (a Redis Cluster has only 0)"`
	TLS               bool          `mapstructure:"tls" usage:"use TLS for connections to Redis and its Sentinels"`
	TLSCAFile         string        `mapstructure:"tls_ca_file" live:"true" usage:"PEM, .cer or .p7b file with the certificates to trust (empty: the system's trust store)"`
	TLSServerName     string        `mapstructure:"tls_server_name" live:"true" usage:"name expected in the certificate of Redis (empty: the host connected to)"`
	TLSSkipVerify     bool          `mapstructure:"tls_skip_verify" usage:"do not verify the certificate of Redis"`
	PoolSize          int           `mapstructure:"pool_size" usage:"size of the Redis connection pool (slot renewals have a second pool)"`
	DialTimeout       time.Duration `mapstructure:"dial_timeout" usage:"timeout for connecting to Redis"`
	ReadTimeout       time.Duration `mapstructure:"read_timeout" usage:"timeout for reading a reply from Redis"`
	WriteTimeout      time.Duration `mapstructure:"write_timeout" usage:"timeout for sending a command to Redis"`
	HeartbeatInterval time.Duration `mapstructure:"heartbeat_interval" usage:"interval between a node's heartbeats to the ledger, at most a third of limits.hold_time"`
	HeartbeatTTL      time.Duration `mapstructure:"heartbeat_ttl" usage:"no longer used"`
}

// Seeds returns the addresses to connect to first: those of Addr or of Addrs.
// There are none in a node without a fleet.
func (r Redis) Seeds() []string {
	if r.Addr != "" {
		return []string{r.Addr}
	}
	return r.Addrs
}

// Fleet reports whether the node shares its limits with others through the ledger in Redis.
// Otherwise each limit applies to this node only, and the gossip and limits settings are
// unused.
func (c *Config) Fleet() bool { return len(c.Redis.Seeds()) > 0 }

// GossipPreset names a set of timings for the gossip protocol.
type GossipPreset string

// The gossip presets.
const (
	GossipLAN   GossipPreset = "lan"   // one data centre
	GossipWAN   GossipPreset = "wan"   // round trips of 100 ms and more
	GossipLocal GossipPreset = "local" // one machine
)

// Gossip configures discovery and communication between nodes.
type Gossip struct {
	BindAddr      string       `mapstructure:"bind_addr" usage:"IP address of the gossip port and the peer port"`
	BindPort      int          `mapstructure:"bind_port" usage:"gossip port, TCP and UDP (0: any free port)"`
	AdvertiseAddr string       `mapstructure:"advertise_addr" usage:"IP address at which other nodes reach this one (empty: detected automatically)"`
	PeerPort      int          `mapstructure:"peer_port" usage:"TCP port for connections between nodes (0: any free port)"`
	Join          []string     `mapstructure:"join" usage:"nodes to join, host or host:port, separated by commas"`
	ClusterName   string       `mapstructure:"cluster_name" usage:"name of the fleet, part of its key in Redis"`
	Preset        GossipPreset `mapstructure:"preset" usage:"timing preset of the gossip protocol: lan, wan or local"`
	SecretKey     Secret       `mapstructure:"secret_key"` // base64 of 16, 24 or 32 bytes
	SecretKeyFile string       `mapstructure:"secret_key_file" usage:"file that contains gossip.secret_key"`
}

// Limits holds the timings and assumptions of the slot protocol.
type Limits struct {
	Witnesses   []string      `mapstructure:"witnesses" usage:"instance IDs of the witness nodes, which track the liveness of other nodes: none, 1, 3 or 5"`
	HoldTime    time.Duration `mapstructure:"hold_time" usage:"how long a node keeps its slots after its last heartbeat, at least 3s"`
	LoanTime    time.Duration `mapstructure:"loan_time" usage:"maximum duration of a slot loan between nodes, at most a third of limits.hold_time"`
	FailoverLag time.Duration `mapstructure:"failover_lag" usage:"how long the former Redis master may keep responding after a failover (min-replicas-max-lag plus 2s if it has replicas)"`
	StateDir    string        `mapstructure:"state_dir" usage:"local directory for the state that outlasts a restart, such as pauses and the saved tenant directory (empty: a private directory in $XDG_STATE_HOME or ~/.local/state)"`
	Guard       bool          `mapstructure:"guard" usage:"run a watchdog process that immediately reports a crash of the node"`
	Bootstrap   bool          `mapstructure:"bootstrap" usage:"create the ledger immediately if Redis has none, for the first start of a new fleet only"`
}

// Fallback holds two obsolete keys for operation without Redis. Both are accepted and ignored.
type Fallback struct {
	Enabled           bool `mapstructure:"enabled" usage:"no longer used"`
	LocalLimitDivisor int  `mapstructure:"local_limit_divisor" usage:"no longer used"`
}
