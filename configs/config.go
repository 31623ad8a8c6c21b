package configs

import "time"

// Config is the whole configuration of a node. A Config from [Load] is valid
// and is not changed afterwards; a reload makes a new one (see [Compare]).
//
// The struct tags are the only definition of the keys: "mapstructure" is the
// name, "usage" is the flag's help text, "live" means that a reload applies the
// key without a restart, and "default" describes a default that is computed at
// startup.
type Config struct {
	Proxy            Proxy         `mapstructure:"proxy"`
	TLS              TLS           `mapstructure:"tls"`
	BackendTLS       BackendTLS    `mapstructure:"backend_tls"`
	Auth             Auth          `mapstructure:"auth"`
	Kerberos         Kerberos      `mapstructure:"kerberos" live:"true"`
	Routes           []Route       `mapstructure:"routes" live:"true"`
	Users            []UserRule    `mapstructure:"users" live:"true"`
	DefaultBucket    string        `mapstructure:"default_bucket" live:"true" usage:"ID of the bucket for logins that match no route or database"`
	CombineRoutes    *bool         `mapstructure:"combine_routes" live:"true" default:"only with a directory" usage:"route logins that match no route by the buckets' database lists and IDs, as if there were no routes"`
	ConfirmRedirects bool          `mapstructure:"confirm_redirects" live:"true" usage:"require a confirmation before a bucket gets another bucket's address, or a name with connected clients gets another bucket without a pause"`
	ConfirmNewHosts  bool          `mapstructure:"confirm_new_hosts" live:"true" usage:"require a confirmation before a bucket that has clients and is not paused gets a new host or port"`
	Directory        Directory     `mapstructure:"directory" live:"true"`
	Fairness         Fairness      `mapstructure:"fairness"`
	Clients          Clients       `mapstructure:"clients"`
	Pool             Pool          `mapstructure:"pool"`
	Errors           Errors        `mapstructure:"errors"`
	Log              Log           `mapstructure:"log"`
	Admin            Admin         `mapstructure:"admin"`
	Redis            Redis         `mapstructure:"redis"`
	Gossip           Gossip        `mapstructure:"gossip"`
	Limits           Limits        `mapstructure:"limits"`
	Recovery         Recovery      `mapstructure:"recovery"`
	Fallback         Fallback      `mapstructure:"fallback"`
	ShutdownDelay    time.Duration `mapstructure:"shutdown_delay" live:"true" usage:"how long a node that is shutting down keeps accepting clients while it reports not ready, so that load balancers can remove it first"`
	ShutdownPatience time.Duration `mapstructure:"shutdown_patience" live:"true" usage:"how long a node that is shutting down keeps serving clients that cannot recover their sessions, before it drains them"`
	ShutdownTimeout  time.Duration `mapstructure:"shutdown_timeout" live:"true" usage:"maximum duration of a drain, after which the remaining connections are aborted"`
	Buckets          []Bucket      `mapstructure:"buckets" live:"true"`

	// Warnings lists possible mistakes that do not prevent startup, in the order found. Load fills it;
	// it is not a configuration key.
	Warnings []string
	// DefaultStateDir is the directory that replaces an empty limits.state_dir; it is not a configuration key. It is ""
	// for a node that is embedded in another program, as in the demo.
	DefaultStateDir string

	origins        origins
	caFiles        map[string]caFile // as Load has read them, by path
	leftoverBucket bool              // the only bucket is the last one left after others were removed; see Follow
}

// PoolingMode is how long a client keeps its backend connection.
type PoolingMode string

// The pooling modes.
const (
	PoolingSession     PoolingMode = "session"     // until the client disconnects
	PoolingTransaction PoolingMode = "transaction" // until its request or transaction ends
	PoolingObserve     PoolingMode = "observe"     // like session, but counts the pins that transaction pooling would cause
)

// Proxy holds the settings for clients and the load balancer, and the defaults that buckets
// inherit. The key proxy.pinning_mode is the older name of proxy.pooling.
type Proxy struct {
	ListenAddr     string        `mapstructure:"listen_addr" usage:"address to listen on for clients"`
	ListenPort     int           `mapstructure:"listen_port" usage:"TCP port to listen on for clients (0: any free port)"`
	InstanceID     string        `mapstructure:"instance_id" default:"host name" usage:"name of this node in logs, metrics and errors"`
	SessionTimeout time.Duration `mapstructure:"session_timeout" live:"true" usage:"maximum lifetime of a client connection (0: unlimited)"`

	IdleTransactionTimeout time.Duration `mapstructure:"idle_transaction_timeout" live:"true" usage:"maximum time that a client may be idle in an open transaction (0: no timeout)"`
	ClientIdleTimeout      time.Duration `mapstructure:"client_idle_timeout" live:"true" usage:"maximum time that a client may be idle outside a transaction (0: no timeout)"`
	QueryTimeout           time.Duration `mapstructure:"query_timeout" live:"true" usage:"maximum execution time of a request, after which it is canceled (0: no timeout)"`
	TransactionTimeout     time.Duration `mapstructure:"transaction_timeout" live:"true" usage:"maximum duration of a transaction, whether active or idle (0: no timeout)"`
	IdleBlockerTimeout     time.Duration `mapstructure:"idle_blocker_timeout" live:"true" usage:"maximum time that a client may stall its bucket with the locks of an idle transaction (0: no timeout)"`

	IdleTimeout         time.Duration  `mapstructure:"idle_timeout" live:"true" usage:"time after which an idle backend is closed"`
	QueueTimeout        time.Duration  `mapstructure:"queue_timeout" live:"true" usage:"maximum time that a request waits for a backend (0: no waiting)"`
	LoginWait           *time.Duration `mapstructure:"login_wait" live:"true" default:"12s" usage:"maximum time that a client login waits for a backend"`
	MaxQueueSize        int            `mapstructure:"max_queue_size" live:"true" usage:"maximum number of queued requests per bucket (0: unlimited)"`
	RefuseEarly         bool           `mapstructure:"refuse_early" live:"true" usage:"reject a request immediately if its estimated wait is more than twice its queue timeout"`
	Pooling             PoolingMode    `mapstructure:"pooling" live:"true" usage:"how long a client keeps its backend connection: session, transaction or observe"`
	HealthCheckInterval time.Duration  `mapstructure:"health_check_interval" usage:"interval between health checks of idle backends (0: off)"`
	HealthCheckPort     int            `mapstructure:"health_check_port" usage:"HTTP port of /health and /debug (0: any free port)"`
	MetricsPort         int            `mapstructure:"metrics_port" usage:"HTTP port of /metrics (0: any free port)"`
	AdminAddr           string         `mapstructure:"admin_addr" usage:"address to listen on for the health and metrics ports"`
	LoginTimeout        time.Duration  `mapstructure:"login_timeout" live:"true" usage:"maximum time for a new client to complete its handshake and send its login"`

	// MaxClientConnections limits the clients of this node.
	MaxClientConnections int           `mapstructure:"max_client_connections" live:"true" usage:"maximum number of client connections to this node (0: unlimited)"`
	ClientKeepAlive      time.Duration `mapstructure:"client_keep_alive" usage:"idle time before TCP keep-alive probes on client connections (0: 15 seconds)"`
	PacketSizeLimit      int           `mapstructure:"packet_size_limit" usage:"maximum TDS packet size negotiated with a client, in bytes, from 512 to 32767"`
	MARSMemory           int           `mapstructure:"mars_memory" live:"true" usage:"maximum memory, in MiB, for buffering the unread results of MARS and stalled clients (0: no buffering, and MARS is disabled)"`
	ProxyProtocolFrom    []string      `mapstructure:"proxy_protocol_from" usage:"addresses or networks of load balancers that are trusted to send a PROXY protocol header, separated by commas"`
	KeepPortOpen         bool          `mapstructure:"keep_port_open" usage:"keep the client port open while the node cannot serve, so that the console stays reachable and clients get an error"`
	AddressAsHost        bool          `mapstructure:"address_as_host" usage:"send the client's address to SQL Server instead of its host name"`
}

// AuthMode selects the credentials that open a backend connection.
type AuthMode string

// The authentication modes.
const (
	AuthPassthrough AuthMode = "passthrough" // the client's own credentials, checked by SQL Server
	AuthMapped      AuthMode = "mapped"      // the credentials in auth.users, or the bucket's
)

// Auth configures client authentication and the mapping to server logins.
type Auth struct {
	Mode          AuthMode      `mapstructure:"mode" usage:"source of the credentials for backend connections: passthrough or mapped"`
	ReverifyAfter time.Duration `mapstructure:"reverify_after" usage:"time after which a cached ticket, token or login is verified with SQL Server again (0: at every login)"`
	PoolEntraID   bool          `mapstructure:"pool_entra_id" live:"true" usage:"pool Microsoft Entra ID logins by their identity, instead of relaying each on a dedicated connection"`
	OfferEntraID  *bool         `mapstructure:"offer_entra_id" live:"true" default:"as the servers do" usage:"tell drivers before the login that Microsoft Entra ID is available"`
	Users         []User        `mapstructure:"users" live:"true"`
}

// User is a login that the node itself checks (auth.mode mapped).
type User struct {
	User                string   `mapstructure:"user"`
	Password            Secret   `mapstructure:"password"`
	PasswordFile        string   `mapstructure:"password_file"`
	Principal           string   `mapstructure:"principal"`    // Kerberos principal; used instead of User and Password
	Group               string   `mapstructure:"group"`        // a group's SID, also instead of User and Password
	BackendUser         string   `mapstructure:"backend_user"` // empty: the bucket's username and password
	BackendPassword     Secret   `mapstructure:"backend_password"`
	BackendPasswordFile string   `mapstructure:"backend_password_file"`
	BackendKeytabFile   string   `mapstructure:"backend_keytab_file"`
	Certificate         string   `mapstructure:"certificate"` // required name in the client certificate; empty: any
	Buckets             []string `mapstructure:"buckets"`     // empty: every bucket
}

// Route sends logins that meet all its conditions to a bucket. An unset condition matches every
// login. Strings are case-insensitive patterns, in which * matches any number of characters and ?
// matches one. A route without a bucket only sets options.
type Route struct {
	ServerName string `mapstructure:"server_name"`
	Database   string `mapstructure:"database"`
	User       string `mapstructure:"user"`
	AppName    string `mapstructure:"app_name"`
	ReadOnly   *bool  `mapstructure:"read_only"`
	Bucket     string `mapstructure:"bucket"`

	Pooling       PoolingMode `mapstructure:"pooling" default:"buckets[].pooling"`
	Pins          *Pins       `mapstructure:"pins"`
	IgnoresErrors *bool       `mapstructure:"ignores_errors" default:"buckets[].ignores_errors"`

	Timeouts `mapstructure:",squash"`
}

// Pool holds the defaults of the backend pools that are not in [Proxy].
type Pool struct {
	MaxIdleTime       time.Duration `mapstructure:"max_idle_time" live:"true" default:"proxy.idle_timeout" usage:"time after which an idle backend is closed (0: use proxy.idle_timeout)"`
	MaxLifetime       time.Duration `mapstructure:"max_lifetime" live:"true" usage:"age at which a backend is closed once it is idle (0: never)"`
	MinIdle           int           `mapstructure:"min_idle" live:"true" usage:"minimum number of idle backends per bucket"`
	MaxParallelLogins int           `mapstructure:"max_parallel_logins" live:"true" usage:"maximum number of concurrent backend logins per bucket"`
	LoginRate         int           `mapstructure:"login_rate" live:"true" usage:"maximum number of backend logins per second, per node and bucket (0: unlimited)"`
	MatchAppName      *bool         `mapstructure:"match_app_name" default:"while below the limit" usage:"reuse a backend only for the application name it was opened with"`
	MatchHostName     bool          `mapstructure:"match_host_name" default:"where HOST_NAME() is used" usage:"reuse a backend only for the client host name it was opened with"`
	ShareDatabases    bool          `mapstructure:"share_databases" usage:"in transaction pooling, let the connections of a server login serve all of its databases"`
	Enclaves          bool          `mapstructure:"enclaves" usage:"do not pool clients that may use secure enclaves"`
	ServerKeepAlive   time.Duration `mapstructure:"server_keep_alive" usage:"how long SQL Server takes to drop a dead connection, that is, its TCP keep-alive timeout (0: 1 second)"`
	DeadServerTimeout time.Duration `mapstructure:"dead_server_timeout" live:"true" usage:"how long a server may leave TCP packets unacknowledged before its connections are aborted (0: use the system's timeouts)"`
	CleanTimeout      time.Duration `mapstructure:"clean_timeout" usage:"timeout for resetting a backend that returns to the pool, after which it is closed"`
	ResetCheck        bool          `mapstructure:"reset_check" usage:"test whether a server's reset clears session state, and do not share its connections otherwise"`
	Procedures        Procedures    `mapstructure:"procedures" live:"true" usage:"how transaction pooling treats stored procedures, triggers and dynamic SQL: read, trust or pin"`
	IdentityHold      time.Duration `mapstructure:"identity_hold" live:"true" usage:"how long a backend stays reserved for the client's next request after an INSERT, in transaction pooling (0: off)"`

	ReserveConnections int `mapstructure:"reserve_connections" live:"true" usage:"connections within max_connections that are used only while no request completes (0: no reserve)"`

	InspectTransactions bool `mapstructure:"inspect_transactions" live:"true" usage:"in transaction pooling, ask the server whether idle transactions have written or hold locks, and release the connections of the others"`

	StatelessProcedures NameList `mapstructure:"stateless_procedures" live:"true" usage:"name patterns of unreadable procedures, triggers, functions and views that leave no session state, separated by commas"`

	CodeChecksPerSecond int `mapstructure:"code_checks_per_second" live:"true" usage:"maximum number of routine checks for changed procedures and triggers per second and bucket, for the whole fleet (0: no routine checks)"`
	CodeCacheMemory     int `mapstructure:"code_cache_memory" live:"true" usage:"maximum memory, in MiB, for the analyzed procedures and triggers of all buckets (0: the default)"`
	SavedTableMemory    int `mapstructure:"saved_table_memory" live:"true" usage:"maximum memory, in MiB, for the saved temporary tables of all clients (0: the default)"`

	AskTransactions AskTransactions `mapstructure:"ask_transactions" live:"true" usage:"which servers are queried for @@TRANCOUNT in transaction pooling: auto, always or never"`
}

// Procedures is how transaction pooling treats code whose text is not visible
// in the request: stored procedures and dynamic SQL.
type Procedures string

// The values of Procedures.
const (
	ProceduresRead  Procedures = "read"  // read the definition once and analyze it
	ProceduresTrust Procedures = "trust" // assume that it leaves no session state
	ProceduresPin   Procedures = "pin"   // assume that it leaves state, and pin the client
)

// ErrorStyle selects the error number that comes first in the node's own errors.
type ErrorStyle string

// The error styles.
const (
	ErrorStyleSluice  ErrorStyle = "sluice"  // the node's own number
	ErrorStyleDrivers ErrorStyle = "drivers" // a number that drivers retry
)

// Errors configures how the node's own errors appear to a client.
type Errors struct {
	Style ErrorStyle `mapstructure:"style" usage:"error numbers used for errors that Sluice raises: sluice or drivers"`
}

// Log configures logging.
type Log struct {
	Level  string `mapstructure:"level" live:"true" usage:"minimum log level: debug, info, warn or error"`
	Format string `mapstructure:"format" usage:"log format: text or json"`

	ClientSample int           `mapstructure:"client_sample" live:"true" usage:"log the timings of one in N disconnected clients (0: none, 1: all)"`
	ClientSlow   time.Duration `mapstructure:"client_slow" live:"true" usage:"always log a disconnected client that waited at least this long for a backend (0: never)"`
}
