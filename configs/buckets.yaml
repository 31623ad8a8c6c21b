# Each bucket is one SQL Server instance. max_connections limits all connections
# to it, including idle ones.
#
# A bucket's username and password are optional. Sluice uses them for min_idle,
# for auth.mode mapped, and to read procedure definitions in transaction pooling.
# Keep passwords out of this file: use password_file, or an environment variable
# such as SLUICE_BUCKETS_BUCKET_001_PASSWORD.

# Route logins that match no route by the database lists below.
combine_routes: true

buckets:
  - id: bucket-001
    host: sqlserver-1.example.internal
    port: 1433
    database: app1              # logins to this database go to this bucket
    databases: [app1_reports]   # and so do logins to these
    max_connections: 50

  - id: bucket-002
    host: sqlserver-2.example.internal
    database: app2
    max_connections: 200
    # The remaining keys are optional. Most override settings in proxy.yaml.
    min_idle: 5
    max_idle_time: 5m
    max_lifetime: 30m
    connection_timeout: 15s     # for connecting and logging in
    queue_timeout: 10s
    max_queue_size: 500
    username: sluice            # opens the min_idle backends
    password: change-me
    # pooling: transaction      # overrides proxy.pooling
    # backend_tls: {mode: required}   # for a self-signed certificate: encrypt without validating it
