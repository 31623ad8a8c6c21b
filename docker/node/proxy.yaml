# All three nodes use this file. Per-node settings and secrets come from
# environment variables (see compose.yaml).
proxy:
  keep_port_open: true    # HAProxy checks /health/ready

gossip:
  join: [node-1, node-2, node-3]
  cluster_name: stack

limits:
  witnesses: [node-1, node-2, node-3]
  # Shorter than the default: the slots of a lost host are unavailable for
  # this time plus pool.server_keep_alive.
  hold_time: 15s
  loan_time: 5s
  state_dir: /var/lib/sluice
  # The watchdog cannot outlive process 1 of a container. Instead, the restarted
  # node uses state_dir to release the slots of its previous process.
  guard: false

redis:
  addr: redis:6379

tls:
  mode: "on"              # encrypt for every client that supports TLS

log:
  format: json

shutdown_timeout: 30s     # must be less than stop_grace_period in compose.yaml
