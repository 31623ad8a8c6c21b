# Copied from docker/prometheus/alerts.yml by `make generate`.
# Prometheus rules for Sluice. They assume that the nodes' scrape job is named
# sluice, and that its interval is 15 seconds or less. Each alert has a section in
# docs/runbook.md and tests in alerts_test.yml.
groups:
  - name: sluice-limits
    rules:
      # Fraction of max_connections in use across all nodes.
      - record: sluice:connections_active:ratio
        expr: sum by (bucket_id) (proxy_connections_active) / max by (bucket_id) (proxy_fleet_limit > 0)

      # The first condition also holds if clients cancel their waits. The second needs no inspection.
      - alert: SluicePoolStalled
        expr: >-
          max by (bucket_id) (proxy_blocked_connections) >= max by (bucket_id) (proxy_fleet_limit > 0) / 4
          or max by (bucket_id) (proxy_queue_oldest_wait_seconds > 10 unless proxy_bucket_paused == 1 unless proxy_backend_up == 0
            unless (proxy_queue_paused > 0) >= proxy_queue_length)
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: 'The pool of bucket {{ $labels.bucket_id }} is stalled'
          description: 'Clients wait for a lock or a connection in {{ $labels.bucket_id }}. Run sluice status, which names the head blocker or what else holds the connections.'
          runbook_url: docs/runbook.md#sluicepoolstalled

      # A full pool can always have a queue, although each request waits only for a moment.
      - alert: SluiceQueueBuildingUp
        expr: min_over_time(proxy_queue_length[1m]) > 0 unless max_over_time(proxy_queue_oldest_wait_seconds[1m]) < 1 unless (proxy_queue_paused > 0) >= proxy_queue_length
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'Requests are queuing for bucket {{ $labels.bucket_id }}'
          description: 'The queue for {{ $labels.bucket_id }} on {{ $labels.instance }} has not been empty for several minutes. Run SHOW POOLING to see what holds the connections.'
          runbook_url: docs/runbook.md#sluicequeuebuildingup

      - alert: SluiceTransactionsWaiting
        expr: proxy_extended_waits > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Transactions of bucket {{ $labels.bucket_id }} wait beyond queue_timeout'
          description: 'Requests for {{ $labels.bucket_id }} on {{ $labels.instance }} keep waiting instead of failing. With ignores_errors, they wait without a limit.{{ range printf "sort_desc(topk(3, proxy_extended_wait_holder_seconds{bucket_id=%q}))" $labels.bucket_id | query }} Idle holder: spid {{ .Labels.spid }} ({{ .Labels.app }}) on {{ .Labels.instance }}, for {{ .Value | humanizeDuration }}.{{ end }} Run sluice status.'
          runbook_url: docs/runbook.md#sluicetransactionswaiting

      - alert: SluiceEmptyCommit
        expr: increase(proxy_empty_commits_total[10m]) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: 'A commit in bucket {{ $labels.bucket_id }} has stored nothing'
          description: 'A client of {{ $labels.instance }} committed after a skipped write, and got an error that it may ignore. Its user must repeat the change. The log names the client.'
          runbook_url: docs/runbook.md#sluiceemptycommit

      - alert: SluiceQueueNearlyFull
        expr: (proxy_queue_length - proxy_queue_paused or proxy_queue_length) > 0.8 * (proxy_queue_max > 0)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The queue for bucket {{ $labels.bucket_id }} is nearly full'
          description: '{{ $labels.instance }} has {{ printf "%.0f" $value }} requests queued for {{ $labels.bucket_id }}. At max_queue_size, further requests fail with error 50005.'
          runbook_url: docs/runbook.md#sluicequeuenearlyfull

      - alert: SluiceClientsTurnedAway
        expr: sum by (bucket_id) (rate(proxy_connections_total{status=~"timeout|rejected_queue_full|error"}[5m])) > 0.01 * sum by (bucket_id) (rate(proxy_connections_total{status!="released"}[5m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Requests for bucket {{ $labels.bucket_id }} fail to get a connection'
          description: 'More than 1% of the requests for a connection to {{ $labels.bucket_id }} time out or are rejected.'
          runbook_url: docs/runbook.md#sluiceclientsturnedaway

      - alert: SluiceErrors
        expr: sum by (bucket_id, error_type) (rate(proxy_connection_errors_total{error_type!~"login_refused|login_rejected|clean_failed|queue_full|queue_timeout|pool_exhausted|killed|draining|client_idle_timeout|session_expired"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Clients of bucket {{ $labels.bucket_id }} get {{ $labels.error_type }} errors'
          description: 'Clients of {{ $labels.bucket_id }} have been getting {{ $labels.error_type }} more than once every 10 seconds.'
          runbook_url: docs/runbook.md#sluiceerrors

      # A full pool is normal if its connections pass to other clients every few seconds. Each such pass is a reset.
      - alert: SluiceLimitNearlyUsed
        expr: >-
          sluice:connections_active:ratio > 0.9
          unless sum by (bucket_id) (rate(proxy_backend_resets_total[5m])) > sum by (bucket_id) (proxy_connections_active) / 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Bucket {{ $labels.bucket_id }} is above 90% of its connection limit'
          description: 'The share of max_connections in use for {{ $labels.bucket_id }} is {{ printf "%.2f" $value }} across all nodes.'
          runbook_url: docs/runbook.md#sluicelimitnearlyused

      # At the limit that sluice report recommends, idle clients keep less than 80%. The average bridges the
      # moments in which a holder runs a request.
      - alert: SluiceIdleHolders
        expr: >-
          (sum by (bucket_id) (sum_over_time(proxy_idle_holders[2m])) / max by (bucket_id) (count_over_time(proxy_idle_holders[2m])) > 1)
          / max by (bucket_id) (proxy_fleet_limit > 0) >= 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Idle clients keep most connections of bucket {{ $labels.bucket_id }}'
          description: 'The share of max_connections that idle clients keep in {{ $labels.bucket_id }} is {{ printf "%.2f" $value }} across all nodes. Run sluice status for the reason and the remedy.'
          runbook_url: docs/runbook.md#sluiceidleholders

      # Only the sum over all nodes shows this problem of sluice status.
      - alert: SluiceTooManyPoolKeys
        expr: sum by (bucket_id) (proxy_pool_keys_active) > max by (bucket_id) (proxy_fleet_limit > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Bucket {{ $labels.bucket_id }} has more pool keys than connections'
          description: 'The nodes need at least {{ printf "%.0f" $value }} connections to {{ $labels.bucket_id }}, more than max_connections, so they keep closing and reopening them.'
          runbook_url: docs/runbook.md#sluicetoomanypoolkeys

      # The limit applies to each server.
      # Nodes are scraped seconds apart while slots move between them, so a single sum proves nothing: in a
      # full pool, a quarter of the sums can be above the limit. The first condition adds up each node's
      # minimum. The second finds a small excess that those moves hide, from 45 of the last 60 sums.
      - alert: SluiceLimitExceeded
        expr: >-
          sum by (bucket_id) (min_over_time(proxy_connections_counted[1m]))
          > max by (bucket_id) (proxy_fleet_limit > 0)
          or sum_over_time((sum by (bucket_id) (proxy_connections_counted)
          > bool max by (bucket_id) (proxy_fleet_limit > 0))[10m:10s]) >= 45
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Bucket {{ $labels.bucket_id }} exceeds its connection limit'
          description: 'The nodes together have more connections open to {{ $labels.bucket_id }} than max_connections. This is expected only after the limit was lowered.'
          runbook_url: docs/runbook.md#sluicelimitexceeded

      - alert: SluiceBackendDown
        expr: proxy_backend_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'SQL Server for bucket {{ $labels.bucket_id }} is unreachable'
          description: '{{ $labels.instance }} cannot connect to the server of {{ $labels.bucket_id }}. Run SHOW BUCKETS to see the error.'
          runbook_url: docs/runbook.md#sluicebackenddown

      # SluiceBackendDown misses a hung server: with every connection busy, Sluice
      # attempts no login that could fail.
      - alert: SluiceNoAnswers
        expr: sum by (bucket_id) (rate(proxy_query_duration_seconds_count[2m])) == 0 and sum by (bucket_id) (min_over_time(proxy_sessions{state="busy"}[2m])) > 0 and sluice:connections_active:ratio > 0.9
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'SQL Server for bucket {{ $labels.bucket_id }} is not responding'
          description: 'More than 90% of the connections to {{ $labels.bucket_id }} are in use, and no request has completed for two minutes.'
          runbook_url: docs/runbook.md#sluicenoanswers

  - name: sluice-fleet
    rules:
      - alert: SluiceLedgerUnreachable
        expr: proxy_ledger_state == 3
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot reach Redis'
          description: '{{ $labels.instance }} is using the slots that it owns or can borrow. Without a majority of witnesses, it disconnects its clients after limits.hold_time.'
          runbook_url: docs/runbook.md#sluiceledgerunreachable

      - alert: SluiceLedgerLost
        expr: proxy_ledger_state == 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The ledger in Redis is still recovering'
          description: 'Redis lost data. {{ $labels.instance }} reports that the ledger has granted no slots for two minutes.'
          runbook_url: docs/runbook.md#sluiceledgerlost

      - alert: SluiceWitnessesMissing
        expr: proxy_problems{kind="witnesses"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} lacks a majority of the witnesses'
          description: 'A Redis outage would fence the node, and roll back its open transactions. Run sluice status to see which witnesses are missing.'
          runbook_url: docs/runbook.md#sluicewitnessesmissing

      - alert: SluiceNodeOutsideFleet
        expr: proxy_fleet_inside == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is not part of the fleet'
          description: '{{ $labels.instance }} has no slots and cannot serve clients. Its /health page gives the reason.'
          runbook_url: docs/runbook.md#sluicenodeoutsidefleet

      - alert: SluiceFenced
        expr: increase(proxy_fences_total[10m]) > 0
        for: 0m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} was fenced'
          description: 'In the last ten minutes, {{ $labels.instance }} lost contact with the fleet and closed its backend connections. Its clients got error 50016.'
          runbook_url: docs/runbook.md#sluicefenced

      - alert: SluiceNodeLost
        expr: up{job="sluice"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.instance }} is down'
          description: 'Prometheus has been unable to scrape {{ $labels.instance }} for one minute.'
          runbook_url: docs/runbook.md#sluicenodelost

      - alert: SluiceNodeCrashed
        expr: proxy_problems{kind="crash"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A process of {{ $labels.instance }} has crashed'
          description: 'A process of the node crashed or was killed in the last 15 minutes, and its clients were disconnected. Stop any rollout.'
          runbook_url: docs/runbook.md#sluicenodecrashed

      - alert: SluiceGossipSplit
        expr: proxy_gossip_members < on () group_left () count(up{job="sluice"} == 1) and on (instance) proxy_peers_connected
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot see all nodes'
          description: '{{ $labels.instance }} sees {{ printf "%.0f" $value }} nodes by gossip, fewer than Prometheus can scrape.'
          runbook_url: docs/runbook.md#sluicegossipsplit

      - alert: SluiceFleetConflict
        expr: proxy_fleet_conflicts > 0 unless on (instance) proxy_ledger_state == 3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes have conflicting configurations'
          description: '{{ $labels.instance }} lists {{ printf "%.0f" $value }} fleet problems in /health.'
          runbook_url: docs/runbook.md#sluicefleetconflict

      - alert: SluiceRedisSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(proxy_redis_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Redis is slow for {{ $labels.instance }}'
          description: 'The 99th percentile of ledger calls from {{ $labels.instance }} is above 250 ms.'
          runbook_url: docs/runbook.md#sluiceredisslow

  - name: sluice-leaks
    rules:
      - alert: SluiceLeasesWithoutSessions
        expr: proxy_connections_active > on (instance, bucket_id) sum by (instance, bucket_id) (proxy_sessions)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Possible connection leak in bucket {{ $labels.bucket_id }}'
          description: '{{ $labels.instance }} has {{ printf "%.0f" $value }} connections to {{ $labels.bucket_id }} in use, more than it has clients for that bucket.'
          runbook_url: docs/runbook.md#sluiceleaseswithoutsessions

      # A busy pool always closes or resets some connections, but each takes far less than a second.
      - alert: SluiceConnectionsStuck
        expr: >-
          min_over_time(proxy_connections_closing[10m]) > 0
          unless min_over_time(proxy_connections_closing[10m]) < sum without (reason) (rate(proxy_backend_closes_total[10m]))
          or min_over_time(proxy_connections_cleaning[10m]) > 0
          unless min_over_time(proxy_connections_cleaning[10m]) < sum without (kind, result) (rate(proxy_backend_cleans_total[10m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Connections of bucket {{ $labels.bucket_id }} are stuck closing or resetting'
          description: 'For ten minutes, {{ $labels.instance }} has always had connections to {{ $labels.bucket_id }} that were being closed or reset.'
          runbook_url: docs/runbook.md#sluiceconnectionsstuck

      - alert: SluiceGoroutinesGrow
        expr: go_goroutines > 1000 + 4 * proxy_clients_connected
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Possible goroutine leak on {{ $labels.instance }}'
          description: '{{ $labels.instance }} has {{ printf "%.0f" $value }} goroutines, more than expected for its number of clients.'
          runbook_url: docs/runbook.md#sluicegoroutinesgrow

      - alert: SluiceFileDescriptors
        expr: process_open_fds{job="sluice"} / process_max_fds > 0.9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is running out of file descriptors'
          description: '{{ $labels.instance }} uses more than 90% of its file descriptor limit. Near the limit, it rejects new clients.'
          runbook_url: docs/runbook.md#sluicefiledescriptors

  - name: sluice-hygiene
    rules:
      - alert: SluiceCertificateExpiresSoon
        expr: proxy_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A TLS certificate that {{ $labels.instance }} needs expires soon'
          description: 'The certificate of {{ $labels.instance }}, or one in the chain of a server, expires in less than 14 days. sluice status names the server.'
          runbook_url: docs/runbook.md#sluicecertificateexpiressoon

      - alert: SluiceCertificateExpired
        expr: proxy_tls_certificate_expiry_timestamp_seconds - time() < 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A TLS certificate that {{ $labels.instance }} needs has expired or expires within a day'
          description: 'After the expiry, validating clients cannot connect to {{ $labels.instance }}, or that node cannot connect to a server. sluice status names the server.'
          runbook_url: docs/runbook.md#sluicecertificateexpired

      - alert: SluiceCleansFail
        expr: sum by (bucket_id) (increase(proxy_backend_cleans_total{result="failed"}[10m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Connection resets are failing for bucket {{ $labels.bucket_id }}'
          description: 'More than five connections to {{ $labels.bucket_id }} failed a reset or health check in ten minutes, and were closed.'
          runbook_url: docs/runbook.md#sluicecleansfail

      - alert: SluiceLongPin
        expr: proxy_pin_oldest_seconds > 1800
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Long-lived pin in bucket {{ $labels.bucket_id }}'
          description: 'A client of {{ $labels.instance }} has been pinned to a connection to {{ $labels.bucket_id }} for more than 30 minutes. Run SHOW PINS to see why.'
          runbook_url: docs/runbook.md#sluicelongpin

      - alert: SluiceStoredCodeUnreadable
        expr: proxy_code_problems > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Stored code cannot be read in bucket {{ $labels.bucket_id }}'
          description: '{{ $labels.instance }} cannot read procedures and triggers in {{ $labels.bucket_id }}. Run SHOW POOLING to see the lock or permission.'
          runbook_url: docs/runbook.md#sluicestoredcodeunreadable

      - alert: SluiceLongTransaction
        expr: proxy_transaction_oldest_seconds > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Long-running transaction in bucket {{ $labels.bucket_id }}'
          description: 'A client of {{ $labels.instance }} has had a transaction open in {{ $labels.bucket_id }} for more than ten minutes.'
          runbook_url: docs/runbook.md#sluicelongtransaction

      # As in sluice status, the rule applies to each node and to the sum of all nodes.
      - alert: SluiceRequestsFailing
        expr: >-
          proxy_problems{kind="requests"} > 0 or (
          sum by (bucket_id) (proxy_recent_outcomes{kind="failed"}) > sum by (bucket_id) (proxy_recent_outcomes{kind="completed"})
          and sum by (bucket_id) (proxy_recent_outcomes{kind="failed"}) >= 10
          and sum by (bucket_id) (proxy_recent_outcomes{kind="failed_clients"}) >= 3)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Requests are timing out on {{ or $labels.bucket_id $labels.instance }}'
          description: 'Most requests of a bucket time out, are abandoned or get no response. Run sluice status to see the cause.'
          runbook_url: docs/runbook.md#sluicerequestsfailing

      - alert: SluiceNodeOverloaded
        expr: proxy_problems{kind=~"cpu|memory"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is short of {{ $labels.kind }}'
          description: 'The node delays or rejects new work, whatever the speed of the servers. Add nodes, or give the node more {{ $labels.kind }}.'
          runbook_url: docs/runbook.md#sluicenodeoverloaded

      # The excluded kinds have more specific alerts, and SluiceProblemPersists as a fallback.
      - alert: SluiceProblem
        expr: proxy_problems{kind!~"node|ledger|fleet|certificate|reload|directory|server|queue|pool_keys|cpu|memory|requests|crash|witnesses"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} reports a problem: {{ $labels.kind }}'
          description: 'Run sluice status to see the problem and its cause.'
          runbook_url: docs/runbook.md#sluiceproblem

      - alert: SluiceProblemPersists
        expr: proxy_problems{kind=~"node|ledger|fleet|certificate|reload|directory|server|queue|pool_keys"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has had a problem for 15 minutes: {{ $labels.kind }}'
          description: 'Run sluice status to see the problem and its cause.'
          runbook_url: docs/runbook.md#sluiceproblempersists

      - alert: SluiceReloadRefused
        expr: proxy_config_last_reload_successful == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Configuration reload failed on {{ $labels.instance }}'
          description: '{{ $labels.instance }} still runs its previous configuration, and may fail to restart. Run sluice check to see the errors.'
          runbook_url: docs/runbook.md#sluicereloadrefused

      - alert: SluiceRoutingDiffers
        expr: proxy_routing_differs > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Nodes differ in {{ $labels.setting }}: {{ $labels.nodes }}'
          description: 'Writes to one database may reach different servers. sluice status lists the differences.'
          runbook_url: docs/runbook.md#sluiceroutingdiffers

      - alert: SluiceMovedTenantHeld
        expr: proxy_moves_held > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} holds a moved tenant'
          description: 'The mapping of {{ $labels.instance }} differs from the recorded bucket of a moved tenant, so its requests fail there. SHOW MOVES lists the tenants.'
          runbook_url: docs/runbook.md#sluicemovedtenantheld

      - alert: SluiceDirectoryStale
        expr: proxy_directory_last_read_successful == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot read the tenant directory'
          description: '{{ $labels.instance }} routes by its last good mapping, and does not see tenants that were added or moved since.'
          runbook_url: docs/runbook.md#sluicedirectorystale

      - alert: SluiceDirectoryNamesMissing
        expr: proxy_directory_missing_names > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'Names are missing from the tenant directory of {{ $labels.instance }}'
          description: '{{ $labels.instance }} keeps their last bucket, because their removal would send them to another server. Restore them or confirm the removal.'
          runbook_url: docs/runbook.md#sluicedirectorynamesmissing

      - alert: SluiceDirectoryNotSaved
        expr: proxy_directory_saved == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot save the tenant directory'
          description: '{{ $labels.instance }} has no saved copy of the directory, and will not start while the source is unavailable.'
          runbook_url: docs/runbook.md#sluicedirectorynotsaved

      - alert: SluiceLoginsRefused
        expr: sum by (bucket_id) (rate(proxy_backend_dials_total{result="refused"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'SQL Server for bucket {{ $labels.bucket_id }} is rejecting logins'
          description: 'The server of {{ $labels.bucket_id }} rejects more than one login per second.'
          runbook_url: docs/runbook.md#sluiceloginsrefused

      - alert: SluiceClientsDropped
        expr: sum by (instance, reason) (rate(proxy_clients_dropped_total{reason!="hung_up"}[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is dropping clients before login: {{ $labels.reason }}'
          description: 'For ten minutes, {{ $labels.instance }} has dropped more than one client per second with the reason {{ $labels.reason }}.'
          runbook_url: docs/runbook.md#sluiceclientsdropped

      - alert: SluiceActorRestarts
        expr: sum by (instance, kind) (increase(proxy_actor_restarts_total[15m])) > 0
        for: 0m
        labels: {severity: warning}
        annotations:
          summary: 'An internal component panicked on {{ $labels.instance }}'
          description: 'An actor of kind {{ $labels.kind }} was restarted on {{ $labels.instance }} in the last 15 minutes. Please report this as a bug.'
          runbook_url: docs/runbook.md#sluiceactorrestarts

      - alert: SluiceMailboxFull
        expr: sum by (instance, kind) (increase(proxy_actor_mailbox_dropped_total{kind=~"bucket|queue|keeper"}[5m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is overloaded'
          description: 'A {{ $labels.kind }} mailbox on {{ $labels.instance }} overflowed. Requests failed with error 50011, or messages between nodes were dropped.'
          runbook_url: docs/runbook.md#sluicemailboxfull

      - alert: SluiceGovernorBehind
        expr: proxy_actor_mailbox_depth > 5000
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has an internal backlog'
          description: '{{ printf "%.0f" $value }} messages are waiting in the {{ $labels.kind }} mailboxes of {{ $labels.instance }}.'
          runbook_url: docs/runbook.md#sluicegovernorbehind
