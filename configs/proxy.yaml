# Node settings. Commented-out values are the defaults, except for examples of
# paths and lists. docs/reference/configuration.md describes every key.
# Environment variables (SLUICE_PROXY_LISTEN_PORT) and flags (--proxy.listen_port)
# override this file. Write durations as 500ms, 30s, 1h30m or a number of seconds.

proxy:
  listen_addr: "0.0.0.0"
  listen_port: 1433
  # instance_id: ""             # node name in logs, metrics and errors; empty: host name
  admin_addr: "0.0.0.0"         # address of the two HTTP ports
  health_check_port: 8080       # /health, /debug
  metrics_port: 9090            # /metrics
  # keep_port_open: false       # true if the load balancer checks /health/ready

  pooling: session              # session, transaction or observe; buckets and routes can override it
  idle_timeout: 60s             # close a backend that is idle for this long
  queue_timeout: 30s            # maximum wait of a request for a backend; 0: no waiting
  # login_wait: 12s             # maximum wait of a login; most drivers give up after 15s
  max_queue_size: 10000         # maximum queued requests per bucket; 0: unlimited

  # Client timeouts. 0 means no timeout.
  # idle_transaction_timeout: 0 # roll back a transaction that is idle for this long
  # transaction_timeout: 0      # roll back a transaction that is open for this long
  # query_timeout: 0            # cancel a request that runs for this long
  # client_idle_timeout: 0      # disconnect a client that is idle outside a transaction
  # session_timeout: 0          # maximum lifetime of a client connection

  # health_check_interval: 15s  # for idle backends
  # mars_memory: 256            # MiB for unread results; 0: none, and MARS is disabled
  # login_timeout: 15s          # time for a new client to send its login
  # max_client_connections: 0   # 0: unlimited
  # client_keep_alive: 30s
  # packet_size_limit: 8000     # bytes

# Encryption between clients and Sluice.
tls:
  mode: optional                # off, optional (follows clients and servers), on (if the client supports TLS), required
  # cert_file: /etc/sluice/tls.crt   # default: a self-signed certificate, generated at startup
  # key_file: /etc/sluice/tls.key    # if cert_file is a PEM file
  # cert_password_file: /etc/sluice/tls.password   # if cert_file is a .pfx file
  min_version: "1.2"
  # ciphers: ""                 # up to TLS 1.2, such as ECDHE-RSA-AES256-GCM-SHA384; empty: secure defaults
  # client_ca_file: /etc/sluice/clients-ca.pem   # require client certificates; needs mode required
  # client_crl_file: /etc/sluice/clients.crl     # revocation lists of those CAs
  strict: true                  # accept TDS 8.0 (Encrypt=Strict)

# Encryption between Sluice and SQL Server. Buckets can override it.
backend_tls:
  # mode: ""                    # verify-full or strict; empty: validate the certificate, except on loopback
  # ca_file: /etc/sluice/rds-ca.pem
  # server_name: ""             # name in the certificate; empty: the bucket's host
  # min_version: 1.2

# passthrough: clients log in with their SQL Server credentials.
# mapped: Sluice verifies the users below and logs in with other credentials.
auth:
  mode: passthrough
  reverify_after: 10m           # how long a ticket or token is trusted; a password, at most 5s
  pool_entra_id: false          # pool Entra ID logins; needs backend_tls.mode verify-full or strict
  # users:
  #   - user: app1
  #     password: ""            # or SLUICE_AUTH_USERS_APP1_PASSWORD
  #     backend_user: app1_rw   # empty: the bucket's username and password
  #     backend_password: ""
  #     buckets: [bucket-001]   # empty: all buckets

# Routing, in order of precedence: the first matching route (* and ? are
# wildcards), the directory, the bucket that lists the database, the bucket whose
# ID is the server name, default_bucket. Routes disable the buckets' database
# lists unless combine_routes is true, as it is in buckets.yaml.
# See docs/tenants.md.
# directory:
#   file: /etc/sluice/tenants.csv   # database,bucket
# routes:
#   - { database: "app1_*", bucket: bucket-001 }
#   - { app_name: "reports*", read_only: true, bucket: bucket-002 }
#   - { app_name: "shop", bucket: bucket-001, pooling: transaction, pins: { silence: [cursor] } }
# default_bucket: bucket-001

# Limits and timeouts per user.
# users:
#   - { user: "report*", query_timeout: 1h }

pool:
  # max_idle_time: 60s          # overrides proxy.idle_timeout
  max_lifetime: 1h              # maximum age of a backend; 0: unlimited
  min_idle: 0                   # minimum idle backends per bucket
  max_parallel_logins: 64       # maximum concurrent backend logins per bucket
  # clean_timeout: 5s           # timeout for resetting a backend

  # These apply to transaction pooling.
  # procedures: read            # read (analyze definitions), trust or pin
  # code_checks_per_second: 10  # per bucket and fleet, for changes that bypass Sluice; 0: none
  # code_cache_memory: 256      # MiB for analyzed procedures and triggers
  # saved_table_memory: 256     # MiB for the #tables of idle clients
  # identity_hold: 10ms         # keep the backend after an INSERT, for SCOPE_IDENTITY()
  # share_databases: false      # let one backend serve all databases of a login
  # ask_transactions: auto      # which servers to query for @@TRANCOUNT: auto, always or never

log:
  level: info                   # debug, info, warn, error
  format: text                  # text, json
  # client_sample: 0            # log one in N disconnected clients; 0: none
  # client_slow: 5s             # always log clients that waited this long for a backend

# /debug and the admin console. Without a token, only root and the node's account can use /debug.
# admin:
#   token: ""                   # or SLUICE_ADMIN_TOKEN
#   debug_addr: ""              # host:port of a separate listener for /debug
#   statements: 500             # distinct statements that SHOW STATEMENTS tracks
#   database: sluice            # connect to this database and run SHOW HELP
#   users:                      # console logins
#     - user: ops
#       password: ""            # or SLUICE_ADMIN_USERS_OPS_PASSWORD
#       roles: [operator]       # stats, operator, admin

# shutdown_delay: 5s            # example: keep accepting clients until the load balancer notices
shutdown_timeout: 30s           # maximum duration of a graceful shutdown

# The remaining sections are for a fleet: several nodes that share the buckets'
# limits through Redis. Without redis.addr or redis.addrs, the node is standalone.
redis:
  # addr: ""                    # host:port
  # addrs: ""                   # instead of addr: Sentinels, or Redis Cluster nodes
  # master_name: ""             # master that the Sentinels monitor
  # cluster: false
  # username: ""
  # password: ""                # or SLUICE_REDIS_PASSWORD
  # sentinel_username: ""
  # sentinel_password: ""       # or SLUICE_REDIS_SENTINEL_PASSWORD
  # db: 0
  # tls: false
  # tls_ca_file: /etc/sluice/redis-ca.pem
  # tls_server_name: ""         # name in the certificate; empty: the host
  # tls_skip_verify: false
  # pool_size: 20
  # dial_timeout: 5s
  # read_timeout: 3s
  # write_timeout: 3s
  # heartbeat_interval: 3s      # at most a third of limits.hold_time

# Discovery and communication between nodes.
gossip:
  # bind_addr: 0.0.0.0
  # bind_port: 7946             # TCP and UDP
  # advertise_addr: ""          # IP address at which other nodes reach this one; empty: detected
  # peer_port: 7947             # TCP, for connections between nodes
  # join: ""                    # nodes to join, such as [node-1, "node-2:7946"]
  # cluster_name: sluice        # name of the fleet, part of its key in Redis
  # preset: lan                 # lan, wan, local
  # secret_key: ""              # required, or SLUICE_GOSSIP_SECRET_KEY; generate with openssl rand -base64 32

# witnesses, hold_time and loan_time must be the same on all nodes.
limits:
  # witnesses: ""               # 1, 3 or 5 instance IDs, such as [node-1, node-2, node-3]
  # hold_time: 45s              # how long a node keeps its slots after its last heartbeat
  # loan_time: 10s              # at most a third of hold_time
  # failover_lag: 0             # 12s if Redis has replicas and min-replicas-max-lag is 10
  # state_dir: ""               # empty: under $XDG_STATE_HOME or ~/.local/state
  # guard: true                 # run a watchdog process that reports a crash immediately
  # bootstrap: false            # true only for the first start of a new fleet
