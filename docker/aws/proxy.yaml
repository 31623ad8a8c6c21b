# Settings for one fleet of three nodes on EC2, behind a Network Load Balancer. docs/aws.md explains them.
# `sluice init --preset desktop --fleet` writes the same settings, in observe mode. To use this file
# instead, replace the names that end in example.internal, and run `sluice init` without a preset.
proxy:
  pooling: transaction
  keep_port_open: true    # the NLB checks /health/ready
  queue_timeout: 3m       # longer than a Multi-AZ failover

# If programs use two connections at once, also set pool.reserve_connections to 2 per node.
pool:
  dead_server_timeout: 40s   # open edits survive a brief network outage

# Only the first matching route applies, so repeat this option in routes that you add above it.
routes:
  - ignores_errors: true  # the programs may continue after an error

confirm_redirects: true   # a reload asks before it sends programs to another bucket's server
confirm_new_hosts: true   # a reload asks before it changes the host of a bucket that is in use

tls:
  mode: optional          # each client chooses, unless a server has rds.force_ssl

backend_tls:
  mode: verify-full
  ca_file: /etc/sluice/global-bundle.pem

redis:
  addr: redis.example.internal:6379   # your DNS alias of the endpoint; a change drains every node
  tls: true
  tls_server_name: primary.example.internal   # ElastiCache's primary endpoint
  password_file: /etc/sluice/redis.password

gossip:
  cluster_name: sluice    # give each fleet its own, and each server only one fleet
  join: [node-1.example.internal, node-2.example.internal, node-3.example.internal]
  secret_key_file: /etc/sluice/gossip.key

recovery:
  key_file: /etc/sluice/recovery.key   # not the gossip key, so that each can be rotated alone

limits:
  witnesses: [node-1, node-2, node-3]   # one in each Availability Zone
  failover_lag: 12s       # min-replicas-max-lag plus 2s

log:
  format: json

# TimeoutStopSec in stop-timeout.conf must exceed the sum of these three.
shutdown_delay: 3m        # until the NLB sends no more new connections
shutdown_patience: 12h    # until users have closed their programs
shutdown_timeout: 60s
