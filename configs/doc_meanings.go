package configs

// These meanings are shared by several keys, which the reference lists in one row.
const (
	bucketOverride  = "Overrides of the same keys in [`pool`](#pool), [`proxy`](#proxy) and [`backend_tls`](#backend_tls)."
	timeoutOverride = "Overrides of the [timeouts](#proxy) (0: no timeout)."
	fileOfSecret    = "Path of the secret's file."
	weakTLSOverride = "Allowed if true here or in `backend_tls`."
	pinsOverride    = "Replacements for the bucket's lists."
	routePattern    = "Patterns for these fields of the login."
)

// meanings holds the details, in Markdown, that do not fit in a key's usage tag.
// The reference prints the usage and then the meaning. Keys without a flag and
// obsolete keys have only a meaning. The generator adds the default and marks
// secret keys.
var meanings = map[string]string{
	"proxy.queue_timeout":   "Some requests [keep waiting](waits.md#extended-waits), even with 0.",
	"proxy.login_wait":      "Keep it below the drivers' login timeout, usually 15 seconds (pytds: 1.2), so that clients see the reason. If unset, a `queue_timeout` or `connection_timeout` that you changed to more than 12 seconds applies instead.",
	"proxy.session_timeout": "It applies once the client is idle outside a transaction.",
	"proxy.query_timeout":   "Queuing does not count. Sluice closes the backend if the cancel outlasts `pool.clean_timeout`.",

	"proxy.idle_timeout": "Transaction pooling also closes older backends that the pool does not need.",

	"proxy.pooling": "A changed [mode](../concepts.md#pooling-modes) applies to new logins. Leaving `transaction` can also [convert connected clients](../pooling.md#return-to-session-pooling).",

	"proxy.client_keep_alive": "It sets how soon a [vanished client](guarantees.md#vanished-clients) is detected. Backends use it only with `pool.dead_server_timeout: 0`.",
	"proxy.mars_memory":       "[Large requests](guarantees.md#large-requests) also use it, even without MARS. A [memory limit](../sizing.md#memory) changes the default.",

	"proxy.address_as_host": "A shared backend keeps its first client's address, unless `pool.match_host_name` separates the addresses.",

	"tls.mode":             "`off`: no TLS. `optional`: the client chooses, as without SQL Server's *Force Encryption*; `Encrypt=False` encrypts only the login. If a [server forces encryption](../security.md#servers-that-force-encryption), `optional` acts as `on`, and rejects that server's clients without TLS. `on`: all traffic is encrypted if the client supports TLS. `required`: other clients are also rejected. With `on` and `required`, drivers validate the certificate unless they are set to trust it.",
	"tls.cert_file":        "See the [formats](formats.md#certificate-files).",
	"tls.min_version":      "Versions below 1.2 are insecure. With 1.3, only clients with `Encrypt=Strict` can use encryption.",
	"tls.ciphers":          "Use OpenSSL or IANA names. Drivers that support only RSA key exchange need a suite such as `AES128-SHA`.",
	"tls.client_ca_file":   "Requires `tls.mode: required`. It does not apply to the HTTP ports.",
	"tls.client_crl_file":  "The format is PEM, or DER for a single CRL. Every CA needs a current CRL. Renew it and reload before it expires, or that CA's clients are rejected.",
	"proxy.keep_port_open": "Set it only if the load balancer checks `/health/ready` rather than the TCP port.",
	"tls.strict":           "Has no effect with `tls.mode: off`.",

	"backend_tls.mode":                   "`off`: nothing is encrypted, not even passwords. `login`: only the login is encrypted. `required`: all traffic is encrypted, but the certificate is not validated. `verify-full`: the certificate and host name are validated. `strict`: like `verify-full`, over TDS 8.0. For a server that is not on loopback, only the bucket itself can set `login` or `required`.",
	"backend_tls.min_version":            "Unpatched old servers may need the insecure 1.0. Version 1.3 requires `mode: strict`.",
	"backend_tls.allow_sha1":             "If any bucket allows SHA-1, it is allowed for all TLS connections of the process.",
	"backend_tls.allow_rsa_key_exchange": "Such connections have no forward secrecy.",

	"auth.mode":                        "`passthrough`: the client's own. `mapped`: those that [`auth.users` assigns](../security.md#logins) to the client.",
	"auth.reverify_after":              "A password is trusted for [at most 5 seconds](guarantees.md#credentials) in any case. It is also how long a successful login exempts from throttling.",
	"auth.pool_entra_id":               "Without [full encryption and a verified server](../security.md#microsoft-entra-id), they get error 50008.",
	"auth.offer_entra_id":              "See the [default](authentication.md#the-entra-id-offer).",
	"auth.users[].user":                "The client's user name.",
	"auth.users[].password":            "The client's password.",
	"auth.users[].principal":           "Kerberos user, such as `alice@EXAMPLE.COM` or `EXAMPLE\\alice`, instead of `user` and `password`.",
	"auth.users[].group":               "SID of a Windows group whose members may log in with Kerberos, instead of `user` and `password`.",
	"auth.users[].backend_keytab_file": "Like `buckets[].keytab_file`, instead of `backend_password`.",
	"auth.users[].backend_user":        "SQL Server login for this user (empty: the bucket's own login).",
	"auth.users[].backend_password":    "Password of `backend_user`.",
	"auth.users[].certificate":         "Common name, DNS name or URI that the client's certificate must contain. `{user}` stands for the user name. Without `password`, the certificate alone authenticates the client. Requires `tls.client_ca_file`.",
	"auth.users[].buckets":             "IDs of the buckets that the user may use (empty: all).",

	"kerberos.keytab_file":             "Only its AES keys are used.",
	"kerberos.kdcs":                    "The default is TCP port 88. Sluice does not read `krb5.conf`.",
	"kerberos.require_channel_binding": "Set this if SQL Server's Extended Protection is `Required`.",

	"combine_routes":                "If it is unset and routes leave a listed database without its bucket, Sluice warns at startup or rejects the reload.",
	"confirm_new_hosts":             "It does not apply to restarts. See [New hosts](../tenants.md#new-hosts).",
	"confirm_redirects":             "See [Redirects](../tenants.md#redirects).",
	"directory.connection_string":   "Use the ADO.NET, ODBC (`odbc:`) or URL (`sqlserver://`) format of go-mssqldb.",
	"directory.refresh_interval":    "Unless it is 0, a login with an unknown name also causes a read.",
	"directory.max_removed_percent": "Up to five removals are always accepted.",

	"routes[].server_name":  routePattern,
	"routes[].database":     routePattern,
	"routes[].user":         routePattern,
	"routes[].app_name":     routePattern,
	"routes[].read_only":    "`true` matches only logins with `ApplicationIntent=ReadOnly`, and `false` only the others. If not set, both match.",
	"routes[].bucket":       "ID of the bucket for matching logins. Omit it to set only options.",
	"routes[].pooling":      "Pooling mode of this route.",
	"routes[].pins.silence": pinsOverride,
	"routes[].pins.raise":   pinsOverride,

	"routes[].ignores_errors":           "Overrides the bucket's setting for the clients of this route.",
	"routes[].idle_transaction_timeout": timeoutOverride,
	"routes[].client_idle_timeout":      timeoutOverride,
	"routes[].query_timeout":            timeoutOverride,
	"routes[].transaction_timeout":      timeoutOverride,
	"routes[].session_timeout":          timeoutOverride,

	"users[].user":                     "User name or pattern.",
	"users[].buckets":                  "IDs of the buckets that the user may use (empty: all).",
	"users[].databases":                "Names or patterns of the databases that the user may log in to (empty: all). After login, only SQL Server's permissions apply.",
	"users[].certificate":              "Like `auth.users[].certificate`, but the password is still required.",
	"users[].max_connections":          "Maximum number of backends in use per bucket (0: unlimited). Further requests are queued.",
	"users[].max_clients":              "Maximum number of clients on this node (0: unlimited). Those that connected before the limit was set do not count.",
	"users[].logins_per_second":        "Login rate limit on this node (0: unlimited).",
	"users[].idle_transaction_timeout": timeoutOverride,
	"users[].client_idle_timeout":      timeoutOverride,
	"users[].query_timeout":            timeoutOverride,
	"users[].transaction_timeout":      timeoutOverride,
	"users[].session_timeout":          timeoutOverride,

	"fairness.tenant":                    "The queue first serves the tenant that has used the least connection time. With `off`, it is [usually FIFO](../overload.md#order-under-overload).",
	"fairness.max_connections":           "Further requests [wait](../tenants.md#fair-queuing). Each node enforces its share, rounded up.",
	"fairness.tenants[].tenant":          "Tenant name or pattern.",
	"fairness.tenants[].weight":          "Relative share of connection time, from 1 to 1000.",
	"fairness.tenants[].max_connections": "Limit for each matching tenant (0: unlimited).",

	"clients.failed_logins":  "A number that you set also covers the passwords that SQL Server checks. A password that the server keeps rejecting is [always throttled](guarantees.md#credentials).",
	"clients.max_handshakes": "Further handshakes wait.",

	"pool.login_rate":             "Further logins wait.",
	"pool.match_app_name":         "With `true`, more active names than `max_connections` cause a login for nearly every request. With `false`, SQL Server sees Sluice's name. If unset, [Sluice chooses](pins.md#host-name).",
	"pool.match_host_name":        "With `false`, SQL Server sees the node's name. If unset, [Sluice chooses](pins.md#host-name).",
	"pool.share_databases":        "See [A database per tenant](../pooling.md#a-database-per-tenant).",
	"pool.enclaves":               "Microsoft.Data.SqlClient always announces them, so set `false` if the server supports enclaves and no application uses them.",
	"pool.dead_server_timeout":    "The range is 3s to 1h. It needs Linux, and does not limit slow queries. [Failover detection](../failover.md) uses at most 12s.",
	"pool.server_keep_alive":      "The [connection limit](guarantees.md#connection-limit) depends on it. Use the same value on all nodes.",
	"pool.reset_check":            "With `false`, [surviving state](guarantees.md#reset-check) can reach the login's next client.",
	"pool.procedures":             "`read`: Sluice [analyzes them](stored-code.md#procedures-and-triggers). `trust`: it assumes that they leave no session state. `pin`: it pins every client that runs a procedure or dynamic SQL. In session pooling, `trust` turns off the [search for `HOST_ID()`](pins.md#processes-in-session-pooling).",
	"pool.stateless_procedures":   "Their callers [silently lose](stored-code.md#code-that-cannot-be-read) any such state. Readable code is always analyzed. A pattern is `name`, `schema.name` or `database.schema.name`; `*` matches any text, and case is ignored.",
	"pool.code_checks_per_second": "They find [changes that bypass Sluice](stored-code.md#deployments-that-bypass-sluice): in under 2 seconds with one database per bucket, and otherwise within 30 seconds, if this limit allows. At the default, 2,500 databases take 250 seconds for each node that serves them all.",
	"pool.saved_table_memory":     "A [memory limit](../sizing.md#memory) changes the default. Beyond it, further clients with tables stay pinned.",
	"pool.code_cache_memory":      "A [memory limit](../sizing.md#memory) changes the default.",
	"pool.identity_hold":          "See [identity hold](pins.md#identities-and-counts-of-the-last-batch). With 0, Sluice saves neither identity values nor `@@ERROR` outside a transaction, so later reads may get error 50035.",
	"pool.ask_transactions":       "`auto` covers servers that may not report transactions, such as Babelfish. With `never`, unreported transactions [pin](pins.md#pins) the client.",

	"pool.reserve_connections":      "Like PgBouncer's `reserve_pool_size`, the reserve opens after a stall (2 seconds), and resolves [pool deadlocks](../pooling.md#pool-deadlock). It must be less than `max_connections`. Each node reserves its share, rounded up.",
	"buckets[].reserve_connections": bucketOverride,

	"pool.inspect_transactions":      "Follow the [steps](idle-transactions.md#inspection) first.",
	"buckets[].inspect_transactions": bucketOverride,

	"proxy.idle_blocker_timeout":     "It applies only to a [confirmed head blocker](blockers.md#end-idle-blockers-automatically), and needs `pool.inspect_transactions`.",
	"buckets[].idle_blocker_timeout": bucketOverride,

	"shutdown_patience": "See [Patient drain](../operations.md#patient-drain).",
	"shutdown_timeout":  "See [Drain a node](../operations.md#drain-a-node).",

	"errors.style": "`sluice`: its own. `drivers`: first a [transient number](errors.md#how-errors-are-delivered) that drivers retry.",

	"log.client_sample": "See [Client log entries](console.md#client-log-entries).",

	"admin.token":            "Bearer token for [`/debug`](endpoints.md#access-to-debug).",
	"admin.database":         "Their logins to it never reach SQL Server.",
	"admin.users[].user":     "User name for the console and `/debug`.",
	"admin.users[].password": "Password of the user.",
	"admin.users[].roles":    "List of [roles](console.md#users-and-roles): `stats`, `operator` or `admin`.",

	"redis.password":          "Password for Redis.",
	"redis.sentinel_password": "Password for the Sentinels.",
	"redis.heartbeat_ttl":     "Use `limits.hold_time`.",

	"gossip.advertise_addr": "Set it if the node is behind NAT.",
	"gossip.cluster_name":   "Up to 64 letters, digits, `.`, `-` and `_`. Several fleets can share one Redis.",
	"gossip.preset":         "Use `wan` for round-trip times of 100 ms or more, and `local` for nodes on one host.",
	"gossip.secret_key":     "Key that encrypts and authenticates traffic between nodes: 16, 24 or 32 bytes in base64, the same on all nodes. A fleet needs it, unless `gossip.bind_addr` is a loopback address.",

	"limits.hold_time": "See [Failures](../fleet.md#failures).",
	"limits.state_dir": "A [directory](../operations.md#the-state-directory) that you name must exist, and [never be shared or moved between hosts](../fleet.md#crash-detection).",
	"limits.bootstrap": "Otherwise the fleet waits for the longer of `limits.hold_time` and `pool.server_keep_alive`, plus `limits.failover_lag`.",

	"recovery.enabled":   "Requires `recovery.key` or `gossip.secret_key`.",
	"recovery.key":       "Key that encrypts the session state that clients carry between nodes: at least 16 bytes in base64, the same on all nodes. If not set, it is derived from `gossip.secret_key`.",
	"recovery.other_key": "Second key that is accepted during key rotation.",

	"buckets[].password_file":            fileOfSecret,
	"tls.cert_password_file":             fileOfSecret,
	"auth.users[].password_file":         fileOfSecret,
	"auth.users[].backend_password_file": fileOfSecret,
	"directory.connection_string_file":   fileOfSecret,
	"admin.users[].password_file":        fileOfSecret,
	"admin.token_file":                   fileOfSecret,
	"admin.metrics_token_file":           fileOfSecret,
	"redis.password_file":                fileOfSecret,
	"redis.sentinel_password_file":       fileOfSecret,
	"gossip.secret_key_file":             fileOfSecret,
	"recovery.key_file":                  fileOfSecret,
	"recovery.other_key_file":            fileOfSecret,

	"fallback.enabled":             "A node always keeps the slots that it owns when Redis is unreachable.",
	"fallback.local_limit_divisor": "There is no fallback to a fixed share of the limit.",

	"buckets[].id":                                 "Name of the bucket in routes, metrics and errors: up to 64 letters, digits, `.`, `-` and `_`. Required.",
	"buckets[].former_id":                          "Previous `id` of a [renamed bucket](../fleet.md#rename-a-bucket). It is read at startup or when the bucket is added. Never remove it.",
	"buckets[].host":                               "Host name or IP address of SQL Server, or `host\\instance` for a named instance. Required.",
	"buckets[].port":                               "TCP port. For a named instance without one, Sluice queries SQL Server Browser (UDP 1434) at every connection.",
	"buckets[].failover_hosts":                     "Up to 8 other servers that can [become primary](../failover.md), each as `host` (with the bucket's `port`), `host:port` or `host\\instance`.",
	"buckets[].database":                           "One database in addition to `databases`.",
	"buckets[].databases":                          "List of databases whose logins are routed to this bucket.",
	"buckets[].username":                           "The bucket's own login, for `min_idle` backends, mapped users without a `backend_user`, and [reading stored code](stored-code.md#permissions).",
	"buckets[].password":                           "Password of `username`.",
	"buckets[].keytab_file":                        "Keytab to use instead of `password`. `username` is then needed only if it has several accounts.",
	"buckets[].max_connections":                    "Maximum number of connections from all nodes to the instance, including idle ones, from 1 to 32767.",
	"buckets[].min_idle":                           bucketOverride,
	"buckets[].max_idle_time":                      bucketOverride,
	"buckets[].max_lifetime":                       bucketOverride,
	"buckets[].connection_timeout":                 "Timeout for connecting and logging in to SQL Server.",
	"buckets[].queue_timeout":                      bucketOverride,
	"buckets[].max_queue_size":                     bucketOverride,
	"buckets[].login_rate":                         bucketOverride,
	"buckets[].backend_tls.mode":                   bucketOverride,
	"buckets[].backend_tls.ca_file":                bucketOverride,
	"buckets[].backend_tls.server_name":            bucketOverride,
	"buckets[].backend_tls.min_version":            bucketOverride,
	"buckets[].backend_tls.allow_sha1":             weakTLSOverride,
	"buckets[].backend_tls.allow_rsa_key_exchange": weakTLSOverride,
	"buckets[].pooling":                            bucketOverride,
	"buckets[].ignores_errors":                     "Set it for programs that continue after an error. Every request then [keeps waiting](waits.md#extended-waits) instead of timing out in the queue. That wait has no time limit, so set `reserve_connections` if a program uses two connections. A change also applies to connected clients.",
	"buckets[].pins.silence":                       "Reasons that [do not pin](pins.md#silencing-and-raising-pins). Clients can lose that state.",
	"buckets[].pins.raise":                         "Reasons that [pin where they do not by default](pins.md#silencing-and-raising-pins): `set_option`, `prepared_statement`, `unseen_code`, `spid`, `transaction` or `temp_table`.",
	"buckets[].idle_transaction_timeout":           bucketOverride,
	"buckets[].client_idle_timeout":                bucketOverride,
	"buckets[].query_timeout":                      bucketOverride,
	"buckets[].transaction_timeout":                bucketOverride,
	"buckets[].session_timeout":                    bucketOverride,
}
