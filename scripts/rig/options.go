package rig

import (
	"cmp"
	"context"
	"time"
)

// Options describe a fleet.
type Options struct {
	Dir     string // directory for files and logs; each run has its own
	Sluice  string // path of the program
	Knows   Capabilities
	Network Network
	Name    string // fleet name

	Nodes int // nodes that Start starts
	Spare int // additional nodes, which can join later
	Limit int // max_connections of each bucket
	// Buckets is the number of buckets. The rig starts an in-process SQL server for each bucket,
	// unless External lists existing servers to use.
	Buckets  int
	External []Address
	// BucketSettings, if not nil, returns keys that are added to a bucket's entry or replace those in it.
	BucketSettings func(bucket int) Settings
	// Homes lists extra servers for testing a tenant's move. Each server gets its own bucket. One
	// extra tenant starts on Homes[0], and Node.MapTenant maps it to another.
	Homes      []Address
	LoginDelay time.Duration // time that the buckets' servers take for a login
	// ServerForm selects how nodes find a bucket's primary; see ServerForms. The default is
	// ServersSingle. Any other form gives each bucket a second server. That server listens on
	// ReplicaHost, which must be another IP address of this process.
	ServerForm, ReplicaHost string
	DNSHost                 string // address of the DNS server, for ServersDNS
	// ServerKeepAlive is how long servers take to drop the connection of an unreachable client. Nodes
	// get the same value; 0: DefaultServerKeepAlive.
	ServerKeepAlive time.Duration
	// Prepare, if not nil, creates the clients' objects on a new server.
	Prepare func(ctx context.Context, addr, database string) error

	Persistence string // Redis persistence mode
	RedisForm   string // Redis topology; empty: a single server
	RelayRedis  bool   // each node reaches Redis over a relay, which can be slow
	HAProxy     bool   // clients come through HAProxy
	Bootstrap   bool   // the first start of node-1 creates the ledger at once
	Witnesses   int    // number of witnesses, which are the first nodes
	Hold, Loan  time.Duration
	Heartbeat   time.Duration
	// QueueTimeout is proxy.queue_timeout.
	QueueTimeout time.Duration
	// ShutdownDelay sets shutdown_delay. DrainTime sets shutdown_timeout; 0 means 3 s.
	ShutdownDelay, DrainTime time.Duration
	AdminToken               string // admin.token; empty: none
	LogLevel                 string
	Set                      []string // group.key=value, for every node's configuration
}

// Address locates a bucket's SQL server. The bucket uses the same login as the clients.
type Address struct {
	Host     string
	Port     int
	Database string
}

func (o Options) serverKeepAlive() time.Duration {
	return cmp.Or(o.ServerKeepAlive, DefaultServerKeepAlive)
}
