# Three nodes behind HAProxy, before three SQL Servers, with what they need and
# what shows them. docker/README.md says how to start it and what to try.
name: sluice

# `docker compose up` may be given any time, for one service or all: what has not
# changed goes on running. docker/stack.sh also builds the image, and replaces
# nodes one after the other.
x-sql: &sql
  image: ${MSSQL_IMAGE:-mcr.microsoft.com/mssql/server:2022-latest}
  platform: linux/amd64
  environment:
    ACCEPT_EULA: ${ACCEPT_EULA:?read .env.example and accept the license of SQL Server in .env}
    MSSQL_SA_PASSWORD: ${MSSQL_SA_PASSWORD:?see .env.example}
    MSSQL_PID: Developer
    MSSQL_MEMORY_LIMIT_MB: "1536"
  healthcheck:
    test: ["CMD-SHELL", "/opt/mssql-tools18/bin/sqlcmd -C -b -S localhost -U sa -P \"$$MSSQL_SA_PASSWORD\" -Q 'SELECT 1' -o /dev/null"]
    interval: 5s
    timeout: 5s
    retries: 30
    start_period: 20s
  networks: [back]
  restart: unless-stopped

x-node-environment: &node-environment
  SLUICE_REDIS_PASSWORD: ${REDIS_PASSWORD:?see .env.example}
  SLUICE_GOSSIP_SECRET_KEY: ${GOSSIP_SECRET_KEY:?see .env.example}
  SLUICE_ADMIN_TOKEN: ${ADMIN_TOKEN:?see .env.example}
  SLUICE_BUCKETS_BUCKET_001_PASSWORD: ${APP_PASSWORD:?see .env.example}
  SLUICE_BUCKETS_BUCKET_002_PASSWORD: ${APP_PASSWORD:?see .env.example}
  SLUICE_BUCKETS_BUCKET_003_PASSWORD: ${APP_PASSWORD:?see .env.example}

x-node: &node
  image: sluice                   # node-1 says how it is built, once for all
  # The image asks whether the node lives; here also whether it takes clients.
  healthcheck:
    test: ["CMD", "/usr/bin/sluice", "health", "--ready"]
    interval: 5s
    timeout: 5s
    retries: 3
    # A new fleet is ready after about 50 s, once its ledger has waited for possible
    # owners of slots. The first successful check ends this period.
    start_period: 180s
  depends_on:
    redis: { condition: service_healthy }
    init: { condition: service_completed_successfully }
  networks: [front, back]
  restart: unless-stopped
  stop_grace_period: 45s          # shutdown_timeout, and 10 s to close
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # No ulimits: a node takes as many files as the engine allows, and an engine
  # without root refuses to start what asks for more.

services:
  sql-1: { <<: *sql, volumes: ["sql-1-data:/var/opt/mssql"] }
  sql-2: { <<: *sql, volumes: ["sql-2-data:/var/opt/mssql"] }
  sql-3: { <<: *sql, volumes: ["sql-3-data:/var/opt/mssql"] }

  # Databases, the login of the applications and some data; then it ends.
  init:
    image: ${MSSQL_IMAGE:-mcr.microsoft.com/mssql/server:2022-latest}
    platform: linux/amd64
    entrypoint: ["/bin/bash", "/init/init.sh"]
    environment:
      MSSQL_SA_PASSWORD: ${MSSQL_SA_PASSWORD:?see .env.example}
      APP_PASSWORD: ${APP_PASSWORD:?see .env.example}
    volumes:
      - ./sql:/init:ro
    depends_on:
      sql-1: { condition: service_healthy }
      sql-2: { condition: service_healthy }
      sql-3: { condition: service_healthy }
    networks: [back]
    restart: "no"

  redis:
    image: redis:7-alpine
    command: ["sh", "-c", "exec redis-server /usr/local/etc/redis/redis.conf --requirepass \"$$REDISCLI_AUTH\""]
    environment:
      REDISCLI_AUTH: ${REDIS_PASSWORD:?see .env.example}
    volumes:
      - ./redis/redis.conf:/usr/local/etc/redis/redis.conf:ro
      - redis-data:/data
    healthcheck:
      test: ["CMD-SHELL", "redis-cli ping | grep -q PONG"]
      interval: 5s
      timeout: 3s
      retries: 5
    networks: [back]
    restart: unless-stopped

  node-1:
    <<: *node
    build:
      context: ..
      dockerfile: docker/Dockerfile
      args: { VERSION: "${VERSION:-}" }
    environment: { <<: *node-environment, SLUICE_PROXY_INSTANCE_ID: node-1 }
    volumes: ["./node:/etc/sluice:ro", "node-1-state:/var/lib/sluice"]
    ports: ["127.0.0.1:8081:8080"]
  node-2:
    <<: *node
    pull_policy: never            # no registry has it
    environment: { <<: *node-environment, SLUICE_PROXY_INSTANCE_ID: node-2 }
    volumes: ["./node:/etc/sluice:ro", "node-2-state:/var/lib/sluice"]
    ports: ["127.0.0.1:8082:8080"]
  node-3:
    <<: *node
    pull_policy: never            # no registry has it
    environment: { <<: *node-environment, SLUICE_PROXY_INSTANCE_ID: node-3 }
    volumes: ["./node:/etc/sluice:ro", "node-3-state:/var/lib/sluice"]
    ports: ["127.0.0.1:8083:8080"]

  haproxy:
    image: haproxy:3.0-alpine
    volumes:
      - ./haproxy:/usr/local/etc/haproxy:ro
    ports:
      - "127.0.0.1:1433:1433"
      - "127.0.0.1:8404:8404"
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8404/metrics"]
      interval: 5s
      timeout: 3s
      retries: 3
    depends_on:
      node-1: { condition: service_healthy }
      node-2: { condition: service_healthy }
      node-3: { condition: service_healthy }
    networks: [front]
    restart: unless-stopped

  prometheus:
    image: prom/prometheus:v2.55.1
    volumes:
      - ./prometheus:/etc/prometheus:ro
      - prometheus-data:/prometheus
    ports: ["127.0.0.1:9090:9090"]
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:9090/-/ready"]
      interval: 5s
      timeout: 3s
      retries: 5
    networks: [front]
    restart: unless-stopped

  grafana:
    image: grafana/grafana:11.4.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?see .env.example}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/var/lib/grafana/dashboards:ro
      - grafana-data:/var/lib/grafana
    ports: ["127.0.0.1:3000:3000"]
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:3000/api/health"]
      interval: 5s
      timeout: 3s
      retries: 5
    depends_on:
      prometheus: { condition: service_started }
    networks: [front]
    restart: unless-stopped

networks:
  front: {}                       # clients, and who looks at the nodes
  back: {}                        # SQL Servers and Redis: nodes alone reach them

volumes:
  sql-1-data: {}
  sql-2-data: {}
  sql-3-data: {}
  redis-data: {}
  node-1-state: {}
  node-2-state: {}
  node-3-state: {}
  prometheus-data: {}
  grafana-data: {}
