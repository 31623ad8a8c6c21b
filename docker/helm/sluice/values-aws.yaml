# Values for Amazon EKS with the AWS Load Balancer Controller, for a release named sluice.
# docs/kubernetes.md explains them. Replace the names with example.internal, and the clients' networks.
image: registry.example.internal/sluice:VERSION
existingSecret: sluice-secret
secretMounts: [rds-ca]
manualReload: true      # a restart disconnects clients, and a reload does not

# These sizes are for one fleet: 100,000 clients on 40 servers. Give each further fleet its own
# namespace, and list each server in only one.
replicas: 3
resources:
  requests: { cpu: "7", memory: 12Gi }   # a machine with 8 cores keeps some for itself
  limits: { memory: 12Gi }

config:
  buckets:
    - id: sql1
      host: sql1.example.internal         # the RDS endpoint
      max_connections: 50
      ignores_errors: true                # the programs may continue after an error
      username: sluice                    # password: SLUICE_BUCKETS_SQL1_PASSWORD in the Secret
  confirm_redirects: true                 # a reload asks before it sends programs to another bucket's server
  confirm_new_hosts: true                 # a reload asks before it changes the host of a bucket that is in use
  redis:
    addr: redis.example.internal:6379     # ElastiCache's primary endpoint
    tls: true
  proxy:
    pooling: transaction
    queue_timeout: 3m                     # longer than a Multi-AZ failover
  pool:
    dead_server_timeout: 40s              # open edits survive a brief network outage
  tls:
    mode: optional                        # each client chooses, unless a server has rds.force_ssl
  backend_tls:
    ca_file: /etc/sluice-secrets/rds-ca/global-bundle.pem

# The sum fits into the NLB's longest deregistration delay, one hour.
shutdown:
  delaySeconds: 180
  patienceSeconds: 3300
  timeoutSeconds: 60

service:
  type: LoadBalancer
  loadBalancerClass: service.k8s.aws/nlb
  loadBalancerSourceRanges: [10.0.0.0/8]
  annotations:
    service.beta.kubernetes.io/aws-load-balancer-scheme: internal
    service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-protocol: http
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-port: "8080"
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-path: /health/ready
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-interval: "10"
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-timeout: "6"
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-healthy-threshold: "2"
    service.beta.kubernetes.io/aws-load-balancer-healthcheck-unhealthy-threshold: "3"
    service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: "\
      target_health_state.unhealthy.connection_termination.enabled=false,\
      target_health_state.unhealthy.draining_interval_seconds=360000,\
      deregistration_delay.connection_termination.enabled=false,\
      deregistration_delay.timeout_seconds=3600,\
      load_balancing.cross_zone.enabled=true,\
      preserve_client_ip.enabled=false"

topologySpreadConstraints:
  - { maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule }
  - { maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway }
  # The witnesses, which are the first three pods, need a zone each.
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: DoNotSchedule
    labelSelector:
      matchLabels: { app.kubernetes.io/name: sluice }
      matchExpressions:
        - { key: apps.kubernetes.io/pod-index, operator: In, values: ["0", "1", "2"] }
