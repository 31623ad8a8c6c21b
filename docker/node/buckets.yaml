# Passwords come from SLUICE_BUCKETS_<ID>_PASSWORD.
x-bucket: &bucket
  username: app           # opens the min_idle connections
  max_connections: 30     # total for all three nodes
  min_idle: 2
  # Only for this stack's own servers, whose certificates are self-signed. Remove it for any other.
  backend_tls: { mode: required }

buckets:
  - { id: bucket-001, host: sql-1, database: app1, <<: *bucket }
  - { id: bucket-002, host: sql-2, database: app2, <<: *bucket }
  - { id: bucket-003, host: sql-3, database: app3, <<: *bucket }
