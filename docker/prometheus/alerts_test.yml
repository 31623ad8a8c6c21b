# Tests for alerts.yml. Each alert has a case in which it fires and one in which it does not.
# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: SluiceQueueBuildingUp fires
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '3x60'
    alert_rule_test:
      - alertname: SluiceQueueBuildingUp
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Requests are queuing for bucket b1'
              description: 'The queue for b1 on n1:9090 has not been empty for several minutes. Run SHOW POOLING to see what holds the connections.'
              runbook_url: docs/runbook.md#sluicequeuebuildingup

  - name: SluiceQueueBuildingUp does not fire
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3 3 0 3 3'
    alert_rule_test:
      - alertname: SluiceQueueBuildingUp
        eval_time: 15m
        exp_alerts: []

  - name: SluiceTransactionsWaiting fires
    interval: 15s
    input_series:
      - series: 'proxy_extended_waits{bucket_id="b1",instance="n1:9090"}'
        values: '2x60'
      - series: 'proxy_extended_wait_holder_seconds{bucket_id="b1",instance="n1:9090",spid="52",app="erp"}'
        values: '40x60'
      - series: 'proxy_extended_wait_holder_seconds{bucket_id="b1",instance="n2:9090",spid="57",app="erp"}'
        values: '600x60'
      - series: 'proxy_extended_wait_holder_seconds{bucket_id="b2",instance="n1:9090",spid="60",app="erp"}'
        values: '900x60'
    alert_rule_test:
      - alertname: SluiceTransactionsWaiting
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'Transactions of bucket b1 wait beyond queue_timeout'
              description: 'Requests for b1 on n1:9090 keep waiting instead of failing. With ignores_errors, they wait without a limit. Idle holder: spid 57 (erp) on n2:9090, for 10m 0s. Idle holder: spid 52 (erp) on n1:9090, for 40s. Run sluice status.'
              runbook_url: docs/runbook.md#sluicetransactionswaiting

  - name: SluiceTransactionsWaiting does not fire
    interval: 15s
    input_series:
      - series: 'proxy_extended_waits{bucket_id="b1",instance="n1:9090"}'
        values: '0x59 2'
    alert_rule_test:
      - alertname: SluiceTransactionsWaiting
        eval_time: 15m
        exp_alerts: []

  - name: SluiceQueueNearlyFull fires
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '90x60'
      - series: 'proxy_queue_max{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceQueueNearlyFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'The queue for bucket b1 is nearly full'
              description: 'n1:9090 has 90 requests queued for b1. At max_queue_size, further requests fail with error 50005.'
              runbook_url: docs/runbook.md#sluicequeuenearlyfull

  - name: SluiceQueueNearlyFull does not fire
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '70x60'
      - series: 'proxy_queue_max{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceQueueNearlyFull
        eval_time: 15m
        exp_alerts: []

  - name: SluiceQueueNearlyFull does not fire for an unlimited queue
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '70x60'
      - series: 'proxy_queue_max{bucket_id="b1",instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceQueueNearlyFull
        eval_time: 15m
        exp_alerts: []

  - name: SluiceClientsTurnedAway fires
    interval: 15s
    input_series:
      - series: 'proxy_connections_total{bucket_id="b1",instance="n1:9090",status="timeout"}'
        values: '0+3x60'
      - series: 'proxy_connections_total{bucket_id="b1",instance="n1:9090",status="acquired"}'
        values: '0+100x60'
    alert_rule_test:
      - alertname: SluiceClientsTurnedAway
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'Requests for bucket b1 fail to get a connection'
              description: 'More than 1% of the requests for a connection to b1 time out or are rejected.'
              runbook_url: docs/runbook.md#sluiceclientsturnedaway

  - name: SluiceClientsTurnedAway does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connections_total{bucket_id="b1",instance="n1:9090",status="timeout"}'
        values: '0+3x60'
      - series: 'proxy_connections_total{bucket_id="b1",instance="n1:9090",status="acquired"}'
        values: '0+1000x60'
    alert_rule_test:
      - alertname: SluiceClientsTurnedAway
        eval_time: 15m
        exp_alerts: []

  - name: SluiceErrors fires
    interval: 15s
    input_series:
      - series: 'proxy_connection_errors_total{bucket_id="b1",instance="n1:9090",error_type="backend_lost"}'
        values: '0+3x60'
    alert_rule_test:
      - alertname: SluiceErrors
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, error_type: backend_lost, severity: warning}
            exp_annotations:
              summary: 'Clients of bucket b1 get backend_lost errors'
              description: 'Clients of b1 have been getting backend_lost more than once every 10 seconds.'
              runbook_url: docs/runbook.md#sluiceerrors

  - name: SluiceErrors does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connection_errors_total{bucket_id="b1",instance="n1:9090",error_type="backend_lost"}'
        values: '0+1x60'
      - series: 'proxy_connection_errors_total{bucket_id="b1",instance="n1:9090",error_type="login_refused"}'
        values: '0+9x60'
    alert_rule_test:
      - alertname: SluiceErrors
        eval_time: 15m
        exp_alerts: []

  - name: SluiceQueueBuildingUp does not fire for short waits
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '3x60'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '0.9x60'
    alert_rule_test:
      - alertname: SluiceQueueBuildingUp
        eval_time: 15m
        exp_alerts: []

  - name: SluiceQueueBuildingUp fires for waits of a second
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '3x60'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceQueueBuildingUp
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Requests are queuing for bucket b1'
              description: 'The queue for b1 on n1:9090 has not been empty for several minutes. Run SHOW POOLING to see what holds the connections.'
              runbook_url: docs/runbook.md#sluicequeuebuildingup

  - name: Paused clients raise no alert about the queue
    interval: 15s
    input_series:
      - series: 'proxy_queue_length{bucket_id="b1",instance="n1:9090"}'
        values: '90x60'
      - series: 'proxy_queue_paused{bucket_id="b1",instance="n1:9090"}'
        values: '90x60'
      - series: 'proxy_queue_max{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '0+15x60'
    alert_rule_test:
      - alertname: SluicePoolStalled
        eval_time: 15m
        exp_alerts: []
      - alertname: SluiceQueueBuildingUp
        eval_time: 15m
        exp_alerts: []
      - alertname: SluiceQueueNearlyFull
        eval_time: 15m
        exp_alerts: []

  - name: SluiceEmptyCommit fires for one commit, for ten minutes
    interval: 15s
    input_series:
      - series: 'proxy_empty_commits_total{bucket_id="b1",instance="n1:9090"}'
        values: '0x19 1x80'
    alert_rule_test:
      - alertname: SluiceEmptyCommit
        eval_time: 4m
        exp_alerts: []
      - alertname: SluiceEmptyCommit
        eval_time: 5m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'A commit in bucket b1 has stored nothing'
              description: 'A client of n1:9090 committed after a skipped write, and got an error that it may ignore. Its user must repeat the change. The log names the client.'
              runbook_url: docs/runbook.md#sluiceemptycommit
      - alertname: SluiceEmptyCommit
        eval_time: 20m
        exp_alerts: []

  - name: SluiceEmptyCommit does not fire when an upgrade resets the counter
    interval: 15s
    input_series:
      - series: 'proxy_empty_commits_total{bucket_id="b1",instance="n1:9090"}'
        values: '3x19 0x40'
    alert_rule_test:
      - alertname: SluiceEmptyCommit
        eval_time: 6m
        exp_alerts: []

  - name: SluiceLimitNearlyUsed fires only while the connections rarely pass to other clients
    interval: 15s
    input_series:
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '50x120'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x120'
      - series: 'proxy_backend_resets_total{bucket_id="b1",instance="n1:9090"}'
        values: '0+90x60 5460+60x60'
    alert_rule_test:
      - alertname: SluiceLimitNearlyUsed
        eval_time: 15m
        exp_alerts: []
      - alertname: SluiceLimitNearlyUsed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'Bucket b1 is above 90% of its connection limit'
              description: 'The share of max_connections in use for b1 is 1.00 across all nodes.'
              runbook_url: docs/runbook.md#sluicelimitnearlyused

  - name: SluiceLimitNearlyUsed fires
    interval: 15s
    input_series:
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '46x60'
      - series: 'proxy_connections_active{bucket_id="b1",instance="n2:9090"}'
        values: '46x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n2:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceLimitNearlyUsed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'Bucket b1 is above 90% of its connection limit'
              description: 'The share of max_connections in use for b1 is 0.92 across all nodes.'
              runbook_url: docs/runbook.md#sluicelimitnearlyused

  - name: SluiceLimitNearlyUsed does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '46x60'
      - series: 'proxy_connections_active{bucket_id="b1",instance="n2:9090"}'
        values: '40x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n2:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceLimitNearlyUsed
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLimitExceeded fires
    interval: 15s
    input_series:
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n1:9090"}'
        values: '60x60'
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n2:9090"}'
        values: '41x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceLimitExceeded
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'Bucket b1 exceeds its connection limit'
              description: 'The nodes together have more connections open to b1 than max_connections. This is expected only after the limit was lowered.'
              runbook_url: docs/runbook.md#sluicelimitexceeded

  - name: SluiceLimitExceeded fires two minutes after a steady excess begins
    interval: 15s
    input_series:
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n1:9090"}'
        values: '25x20 26x40'
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n2:9090"}'
        values: '25x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x60'
    alert_rule_test:
      - alertname: SluiceLimitExceeded
        eval_time: 5m
        exp_alerts: []
      - alertname: SluiceLimitExceeded
        eval_time: 7m15s
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'Bucket b1 exceeds its connection limit'
              description: 'The nodes together have more connections open to b1 than max_connections. This is expected only after the limit was lowered.'
              runbook_url: docs/runbook.md#sluicelimitexceeded

  - name: SluiceLimitExceeded fires for a small excess while slots move
    interval: 15s
    input_series:
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n1:9090"}'
        values: '28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23 28 28 23 23 23'
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n2:9090"}'
        values: '23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23 23 28 28 28 23'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x60'
    alert_rule_test:
      - alertname: SluiceLimitExceeded
        eval_time: 14m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'Bucket b1 exceeds its connection limit'
              description: 'The nodes together have more connections open to b1 than max_connections. This is expected only after the limit was lowered.'
              runbook_url: docs/runbook.md#sluicelimitexceeded

  - name: SluiceLimitExceeded does not fire when late scrapes count moving slots twice
    interval: 15s
    input_series:
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n1:9090"}'
        values: '25x20 27 25 28 24 27 26 29 25 25x30'
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n2:9090"}'
        values: '25x20 24 26 23 27 24 25 22 26 25x30'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x60'
    alert_rule_test:
      - alertname: SluiceLimitExceeded
        eval_time: 6m30s
        exp_alerts: []
      - alertname: SluiceLimitExceeded
        eval_time: 7m
        exp_alerts: []
      - alertname: SluiceLimitExceeded
        eval_time: 14m
        exp_alerts: []

  - name: SluiceLimitExceeded does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connections_open{bucket_id="b1",instance="n1:9090"}'
        values: '60x60'
      - series: 'proxy_connections_open{bucket_id="b1",instance="n2:9090"}' # half of them at a hung server
        values: '80x60'
      - series: 'proxy_connections_counted{bucket_id="b1",instance="n2:9090"}'
        values: '40x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '100x60'
    alert_rule_test:
      - alertname: SluiceLimitExceeded
        eval_time: 15m
        exp_alerts: []

  - name: SluiceBackendDown fires
    interval: 15s
    input_series:
      - series: 'proxy_backend_up{bucket_id="b1",instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceBackendDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'SQL Server for bucket b1 is unreachable'
              description: 'n1:9090 cannot connect to the server of b1. Run SHOW BUCKETS to see the error.'
              runbook_url: docs/runbook.md#sluicebackenddown

  - name: SluiceBackendDown does not fire
    interval: 15s
    input_series:
      - series: 'proxy_backend_up{bucket_id="b1",instance="n1:9090"}'
        values: '0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1'
    alert_rule_test:
      - alertname: SluiceBackendDown
        eval_time: 15m
        exp_alerts: []

  - name: SluiceNoAnswers fires
    interval: 15s
    input_series:
      - series: 'proxy_query_duration_seconds_count{bucket_id="b1",instance="n1:9090"}'
        values: '0+10x20 200x40'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="busy"}'
        values: '10x60'
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '10x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '10x60'
    alert_rule_test:
      - alertname: SluiceNoAnswers
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'SQL Server for bucket b1 is not responding'
              description: 'More than 90% of the connections to b1 are in use, and no request has completed for two minutes.'
              runbook_url: docs/runbook.md#sluicenoanswers

  - name: SluiceNoAnswers does not fire
    interval: 15s
    input_series:
      - series: 'proxy_query_duration_seconds_count{bucket_id="b1",instance="n1:9090"}'
        values: '0+10x60'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="busy"}'
        values: '10x60'
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '10x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '10x60'
      # One report runs, and others could.
      - series: 'proxy_query_duration_seconds_count{bucket_id="b2",instance="n1:9090"}'
        values: '5x60'
      - series: 'proxy_sessions{bucket_id="b2",instance="n1:9090",state="busy"}'
        values: '1x60'
      - series: 'proxy_connections_active{bucket_id="b2",instance="n1:9090"}'
        values: '1x60'
      - series: 'proxy_fleet_limit{bucket_id="b2",instance="n1:9090"}'
        values: '10x60'
    alert_rule_test:
      - alertname: SluiceNoAnswers
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLedgerUnreachable fires
    interval: 15s
    input_series:
      - series: 'proxy_ledger_state{instance="n1:9090"}'
        values: '3x60'
    alert_rule_test:
      - alertname: SluiceLedgerUnreachable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'n1:9090 cannot reach Redis'
              description: 'n1:9090 is using the slots that it owns or can borrow. Without a majority of witnesses, it disconnects its clients after limits.hold_time.'
              runbook_url: docs/runbook.md#sluiceledgerunreachable

  - name: SluiceLedgerUnreachable does not fire
    interval: 15s
    input_series:
      - series: 'proxy_ledger_state{instance="n1:9090"}'
        values: '1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1 1 3 1'
    alert_rule_test:
      - alertname: SluiceLedgerUnreachable
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLedgerLost fires
    interval: 15s
    input_series:
      - series: 'proxy_ledger_state{instance="n1:9090"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceLedgerLost
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'The ledger in Redis is still recovering'
              description: 'Redis lost data. n1:9090 reports that the ledger has granted no slots for two minutes.'
              runbook_url: docs/runbook.md#sluiceledgerlost

  - name: SluiceLedgerLost does not fire
    interval: 15s
    input_series:
      - series: 'proxy_ledger_state{instance="n1:9090"}'
        values: '2 2 2 2 2 2 2 1x53'
    alert_rule_test:
      - alertname: SluiceLedgerLost
        eval_time: 15m
        exp_alerts: []

  - name: SluiceNodeOutsideFleet fires
    interval: 15s
    input_series:
      - series: 'proxy_fleet_inside{instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceNodeOutsideFleet
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'n1:9090 is not part of the fleet'
              description: 'n1:9090 has no slots and cannot serve clients. Its /health page gives the reason.'
              runbook_url: docs/runbook.md#sluicenodeoutsidefleet

  - name: SluiceNodeOutsideFleet does not fire
    interval: 15s
    input_series:
      - series: 'proxy_fleet_inside{instance="n1:9090"}'
        values: '0 0 0 1x57'
    alert_rule_test:
      - alertname: SluiceNodeOutsideFleet
        eval_time: 15m
        exp_alerts: []

  - name: SluiceFenced fires
    interval: 15s
    input_series:
      - series: 'proxy_fences_total{instance="n1:9090"}'
        values: '0x20 1x40'
    alert_rule_test:
      - alertname: SluiceFenced
        eval_time: 8m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'n1:9090 was fenced'
              description: 'In the last ten minutes, n1:9090 lost contact with the fleet and closed its backend connections. Its clients got error 50016.'
              runbook_url: docs/runbook.md#sluicefenced

  - name: SluiceFenced does not fire
    interval: 15s
    input_series:
      - series: 'proxy_fences_total{instance="n1:9090"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceFenced
        eval_time: 8m
        exp_alerts: []

  - name: SluiceNodeLost fires
    interval: 15s
    input_series:
      - series: 'up{job="sluice",instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceNodeLost
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: sluice, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'Node n1:9090 is down'
              description: 'Prometheus has been unable to scrape n1:9090 for one minute.'
              runbook_url: docs/runbook.md#sluicenodelost

  - name: SluiceNodeLost does not fire
    interval: 15s
    input_series:
      - series: 'up{job="sluice",instance="n1:9090"}'
        values: '0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1'
    alert_rule_test:
      - alertname: SluiceNodeLost
        eval_time: 15m
        exp_alerts: []

  - name: SluiceGossipSplit fires
    interval: 15s
    input_series:
      - series: 'proxy_gossip_members{instance="n1:9090"}'
        values: '1x60'
      - series: 'proxy_peers_connected{instance="n1:9090"}'
        values: '0x60'
      - series: 'up{job="sluice",instance="n1:9090"}'
        values: '1x60'
      - series: 'up{job="sluice",instance="n2:9090"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceGossipSplit
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'n1:9090 cannot see all nodes'
              description: 'n1:9090 sees 1 nodes by gossip, fewer than Prometheus can scrape.'
              runbook_url: docs/runbook.md#sluicegossipsplit

  - name: SluiceGossipSplit does not fire
    interval: 15s
    input_series:
      - series: 'proxy_gossip_members{instance="n1:9090"}'
        values: '2x60'
      - series: 'proxy_peers_connected{instance="n1:9090"}'
        values: '1x60'
      - series: 'up{job="sluice",instance="n1:9090"}'
        values: '1x60'
      - series: 'up{job="sluice",instance="n2:9090"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceGossipSplit
        eval_time: 15m
        exp_alerts: []

  - name: SluiceFleetConflict fires
    interval: 15s
    input_series:
      - series: 'proxy_fleet_conflicts{instance="n1:9090"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceFleetConflict
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Nodes have conflicting configurations'
              description: 'n1:9090 lists 2 fleet problems in /health.'
              runbook_url: docs/runbook.md#sluicefleetconflict

  - name: SluiceFleetConflict does not fire
    interval: 15s
    input_series:
      - series: 'proxy_fleet_conflicts{instance="n1:9090"}'
        values: '2x10 0x50'
      # That Redis is away is a problem of the health page, and no difference.
      - series: 'proxy_fleet_conflicts{instance="n2:9090"}'
        values: '1x60'
      - series: 'proxy_ledger_state{instance="n2:9090"}'
        values: '3x60'
    alert_rule_test:
      - alertname: SluiceFleetConflict
        eval_time: 15m
        exp_alerts: []

  - name: SluiceRedisSlow fires
    interval: 15s
    input_series:
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.1"}'
        values: '0+1x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.25"}'
        values: '0+1x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.5"}'
        values: '0+10x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="+Inf"}'
        values: '0+10x80'
    alert_rule_test:
      - alertname: SluiceRedisSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Redis is slow for n1:9090'
              description: 'The 99th percentile of ledger calls from n1:9090 is above 250 ms.'
              runbook_url: docs/runbook.md#sluiceredisslow

  - name: SluiceRedisSlow does not fire
    interval: 15s
    input_series:
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.1"}'
        values: '0+10x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.25"}'
        values: '0+10x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="0.5"}'
        values: '0+10x80'
      - series: 'proxy_redis_seconds_bucket{instance="n1:9090",le="+Inf"}'
        values: '0+10x80'
    alert_rule_test:
      - alertname: SluiceRedisSlow
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLeasesWithoutSessions fires
    interval: 15s
    input_series:
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '5x60'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="idle"}'
        values: '2x60'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="busy"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceLeasesWithoutSessions
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'Possible connection leak in bucket b1'
              description: 'n1:9090 has 5 connections to b1 in use, more than it has clients for that bucket.'
              runbook_url: docs/runbook.md#sluiceleaseswithoutsessions

  - name: SluiceLeasesWithoutSessions does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connections_active{bucket_id="b1",instance="n1:9090"}'
        values: '4x60'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="idle"}'
        values: '2x60'
      - series: 'proxy_sessions{bucket_id="b1",instance="n1:9090",state="busy"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceLeasesWithoutSessions
        eval_time: 15m
        exp_alerts: []

  - name: SluiceConnectionsStuck fires
    interval: 15s
    input_series:
      - series: 'proxy_connections_closing{bucket_id="b1",instance="n1:9090"}'
        values: '1x80'
    alert_rule_test:
      - alertname: SluiceConnectionsStuck
        eval_time: 19m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Connections of bucket b1 are stuck closing or resetting'
              description: 'For ten minutes, n1:9090 has always had connections to b1 that were being closed or reset.'
              runbook_url: docs/runbook.md#sluiceconnectionsstuck

  - name: SluiceConnectionsStuck fires for resets, but not for a high turnover
    interval: 15s
    input_series:
      - series: 'proxy_connections_closing{bucket_id="b1",instance="n1:9090"}'
        values: '2x160'
      - series: 'proxy_backend_closes_total{bucket_id="b1",instance="n1:9090",reason="evicted"}'
        values: '0+1500x160'
      - series: 'proxy_connections_cleaning{bucket_id="b1",instance="n1:9090"}'
        values: '2x160'
      - series: 'proxy_backend_cleans_total{bucket_id="b1",instance="n1:9090",kind="clean",result="ok"}'
        values: '0+1500x80 120015+15x80'
    alert_rule_test:
      - alertname: SluiceConnectionsStuck
        eval_time: 19m
        exp_alerts: []
      - alertname: SluiceConnectionsStuck
        eval_time: 39m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Connections of bucket b1 are stuck closing or resetting'
              description: 'For ten minutes, n1:9090 has always had connections to b1 that were being closed or reset.'
              runbook_url: docs/runbook.md#sluiceconnectionsstuck

  - name: SluiceConnectionsStuck does not fire
    interval: 15s
    input_series:
      - series: 'proxy_connections_closing{bucket_id="b1",instance="n1:9090"}'
        values: '1x20 0 1x20 0 1x20 0 1x17'
    alert_rule_test:
      - alertname: SluiceConnectionsStuck
        eval_time: 19m
        exp_alerts: []

  - name: SluiceGoroutinesGrow fires
    interval: 15s
    input_series:
      - series: 'go_goroutines{job="sluice",instance="n1:9090"}'
        values: '1500x120'
      - series: 'proxy_clients_connected{job="sluice",instance="n1:9090"}'
        values: '100x120'
    alert_rule_test:
      - alertname: SluiceGoroutinesGrow
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: sluice, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Possible goroutine leak on n1:9090'
              description: 'n1:9090 has 1500 goroutines, more than expected for its number of clients.'
              runbook_url: docs/runbook.md#sluicegoroutinesgrow

  - name: SluiceGoroutinesGrow does not fire
    interval: 15s
    input_series:
      - series: 'go_goroutines{job="sluice",instance="n1:9090"}'
        values: '1500x120'
      - series: 'proxy_clients_connected{job="sluice",instance="n1:9090"}'
        values: '200x120'
    alert_rule_test:
      - alertname: SluiceGoroutinesGrow
        eval_time: 25m
        exp_alerts: []

  - name: SluiceFileDescriptors fires
    interval: 15s
    input_series:
      - series: 'process_open_fds{job="sluice",instance="n1:9090"}'
        values: '950x60'
      - series: 'process_max_fds{job="sluice",instance="n1:9090"}'
        values: '1000x60'
    alert_rule_test:
      - alertname: SluiceFileDescriptors
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: sluice, instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'n1:9090 is running out of file descriptors'
              description: 'n1:9090 uses more than 90% of its file descriptor limit. Near the limit, it rejects new clients.'
              runbook_url: docs/runbook.md#sluicefiledescriptors

  - name: SluiceFileDescriptors does not fire
    interval: 15s
    input_series:
      - series: 'process_open_fds{job="sluice",instance="n1:9090"}'
        values: '850x60'
      - series: 'process_max_fds{job="sluice",instance="n1:9090"}'
        values: '1000x60'
    alert_rule_test:
      - alertname: SluiceFileDescriptors
        eval_time: 15m
        exp_alerts: []

  - name: SluiceCertificateExpiresSoon fires
    interval: 15s
    input_series:
      - series: 'proxy_tls_certificate_expiry_timestamp_seconds{instance="n1:9090"}'
        values: '1000000x300'
    alert_rule_test:
      - alertname: SluiceCertificateExpiresSoon
        eval_time: 70m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'A TLS certificate that n1:9090 needs expires soon'
              description: 'The certificate of n1:9090, or one in the chain of a server, expires in less than 14 days. sluice status names the server.'
              runbook_url: docs/runbook.md#sluicecertificateexpiressoon

  - name: SluiceCertificateExpiresSoon does not fire
    interval: 15s
    input_series:
      - series: 'proxy_tls_certificate_expiry_timestamp_seconds{instance="n1:9090"}'
        values: '2000000x300'
    alert_rule_test:
      - alertname: SluiceCertificateExpiresSoon
        eval_time: 70m
        exp_alerts: []

  - name: SluiceCertificateExpired fires
    interval: 15s
    input_series:
      - series: 'proxy_tls_certificate_expiry_timestamp_seconds{instance="n1:9090"}'
        values: '80000x60'
    alert_rule_test:
      - alertname: SluiceCertificateExpired
        eval_time: 12m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'A TLS certificate that n1:9090 needs has expired or expires within a day'
              description: 'After the expiry, validating clients cannot connect to n1:9090, or that node cannot connect to a server. sluice status names the server.'
              runbook_url: docs/runbook.md#sluicecertificateexpired

  - name: SluiceCertificateExpired does not fire
    interval: 15s
    input_series:
      - series: 'proxy_tls_certificate_expiry_timestamp_seconds{instance="n1:9090"}'
        values: '90000x60'
    alert_rule_test:
      - alertname: SluiceCertificateExpired
        eval_time: 12m
        exp_alerts: []

  - name: SluiceCleansFail fires
    interval: 15s
    input_series:
      - series: 'proxy_backend_cleans_total{bucket_id="b1",instance="n1:9090",kind="clean",result="failed"}'
        values: '0+1x80'
    alert_rule_test:
      - alertname: SluiceCleansFail
        eval_time: 18m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'Connection resets are failing for bucket b1'
              description: 'More than five connections to b1 failed a reset or health check in ten minutes, and were closed.'
              runbook_url: docs/runbook.md#sluicecleansfail

  - name: SluiceCleansFail does not fire
    interval: 15s
    input_series:
      - series: 'proxy_backend_cleans_total{bucket_id="b1",instance="n1:9090",kind="clean",result="failed"}'
        values: '0x40 4x40'
      - series: 'proxy_backend_cleans_total{bucket_id="b1",instance="n1:9090",kind="clean",result="ok"}'
        values: '0+9x80'
    alert_rule_test:
      - alertname: SluiceCleansFail
        eval_time: 18m
        exp_alerts: []

  - name: SluiceLongPin fires
    interval: 15s
    input_series:
      - series: 'proxy_pin_oldest_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '1801x60'
    alert_rule_test:
      - alertname: SluiceLongPin
        eval_time: 10m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Long-lived pin in bucket b1'
              description: 'A client of n1:9090 has been pinned to a connection to b1 for more than 30 minutes. Run SHOW PINS to see why.'
              runbook_url: docs/runbook.md#sluicelongpin

  - name: SluiceLongPin does not fire
    interval: 15s
    input_series:
      - series: 'proxy_pin_oldest_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '1799x60'
    alert_rule_test:
      - alertname: SluiceLongPin
        eval_time: 10m
        exp_alerts: []

  - name: SluicePoolStalled fires
    interval: 15s
    input_series:
      - series: 'proxy_blocked_connections{bucket_id="b1",instance="n1:9090"}'
        values: '0 13x10'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x10'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b2",instance="n1:9090"}'
        values: '0+15x10'
    alert_rule_test:
      - alertname: SluicePoolStalled
        eval_time: 30s
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'The pool of bucket b1 is stalled'
              description: 'Clients wait for a lock or a connection in b1. Run sluice status, which names the head blocker or what else holds the connections.'
              runbook_url: docs/runbook.md#sluicepoolstalled
          - exp_labels: {bucket_id: b2, severity: critical}
            exp_annotations:
              summary: 'The pool of bucket b2 is stalled'
              description: 'Clients wait for a lock or a connection in b2. Run sluice status, which names the head blocker or what else holds the connections.'
              runbook_url: docs/runbook.md#sluicepoolstalled

  - name: SluicePoolStalled does not fire
    interval: 15s
    input_series:
      - series: 'proxy_blocked_connections{bucket_id="b1",instance="n1:9090"}'
        values: '12x10'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x10'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '9x10'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b2",instance="n1:9090"}'
        values: '0+15x10'
      - series: 'proxy_bucket_paused{bucket_id="b2",instance="n1:9090"}'
        values: '1x10'
      - series: 'proxy_queue_oldest_wait_seconds{bucket_id="b3",instance="n1:9090"}'
        values: '0+15x10'
      - series: 'proxy_backend_up{bucket_id="b3",instance="n1:9090"}'
        values: '0x10'
    alert_rule_test:
      - alertname: SluicePoolStalled
        eval_time: 2m
        exp_alerts: []

  - name: SluiceIdleHolders fires
    interval: 15s
    input_series:
      - series: 'proxy_idle_holders{bucket_id="b1",instance="n1:9090",reason="transaction_writes"}'
        values: '30x60'
      - series: 'proxy_idle_holders{bucket_id="b1",instance="n2:9090",reason="pin_temp_table"}'
        values: '10x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x60'
    alert_rule_test:
      - alertname: SluiceIdleHolders
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'Idle clients keep most connections of bucket b1'
              description: 'The share of max_connections that idle clients keep in b1 is 0.80 across all nodes. Run sluice status for the reason and the remedy.'
              runbook_url: docs/runbook.md#sluiceidleholders

  - name: SluiceIdleHolders does not fire
    interval: 15s
    input_series:
      - series: 'proxy_idle_holders{bucket_id="b1",instance="n1:9090",reason="transaction_writes"}'
        values: '29x60'
      - series: 'proxy_idle_holders{bucket_id="b1",instance="n2:9090",reason="pin_temp_table"}'
        values: '10x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '50x60'
    alert_rule_test:
      - alertname: SluiceIdleHolders
        eval_time: 15m
        exp_alerts: []

  - name: SluiceIdleHolders does not fire for one client
    interval: 15s
    input_series:
      - series: 'proxy_idle_holders{bucket_id="b1",instance="n1:9090",reason="pin_temp_table"}'
        values: '1x60'
      - series: 'proxy_fleet_limit{bucket_id="b1",instance="n1:9090"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceIdleHolders
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLongTransaction fires
    interval: 15s
    input_series:
      - series: 'proxy_transaction_oldest_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '601+15x60'
    alert_rule_test:
      - alertname: SluiceLongTransaction
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Long-running transaction in bucket b1'
              description: 'A client of n1:9090 has had a transaction open in b1 for more than ten minutes.'
              runbook_url: docs/runbook.md#sluicelongtransaction

  - name: SluiceLongTransaction does not fire
    interval: 15s
    input_series:
      - series: 'proxy_transaction_oldest_seconds{bucket_id="b1",instance="n1:9090"}'
        values: '599x60'
    alert_rule_test:
      - alertname: SluiceLongTransaction
        eval_time: 15m
        exp_alerts: []

  - name: SluiceReloadRefused fires
    interval: 15s
    input_series:
      - series: 'proxy_config_last_reload_successful{instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceReloadRefused
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Configuration reload failed on n1:9090'
              description: 'n1:9090 still runs its previous configuration, and may fail to restart. Run sluice check to see the errors.'
              runbook_url: docs/runbook.md#sluicereloadrefused

  - name: SluiceReloadRefused does not fire
    interval: 15s
    input_series:
      - series: 'proxy_config_last_reload_successful{instance="n1:9090"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceReloadRefused
        eval_time: 15m
        exp_alerts: []

  - name: SluiceWitnessesMissing fires
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="witnesses"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceWitnessesMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: witnesses, severity: warning}
            exp_annotations:
              summary: 'n1:9090 lacks a majority of the witnesses'
              description: 'A Redis outage would fence the node, and roll back its open transactions. Run sluice status to see which witnesses are missing.'
              runbook_url: docs/runbook.md#sluicewitnessesmissing

  - name: SluiceWitnessesMissing does not fire
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="witnesses"}'
        values: '0x50 1x10'
      - series: 'proxy_problems{instance="n1:9090",kind="fleet"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceWitnessesMissing
        eval_time: 15m
        exp_alerts: []

  - name: SluiceNodeCrashed fires
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="crash"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceNodeCrashed
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: crash, severity: critical}
            exp_annotations:
              summary: 'A process of n1:9090 has crashed'
              description: 'A process of the node crashed or was killed in the last 15 minutes, and its clients were disconnected. Stop any rollout.'
              runbook_url: docs/runbook.md#sluicenodecrashed

  - name: SluiceNodeCrashed does not fire
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="crash"}'
        values: '0x60'
      - series: 'proxy_problems{instance="n1:9090",kind="server"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceNodeCrashed
        eval_time: 15m
        exp_alerts: []

  - name: SluiceNodeOverloaded fires
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="cpu"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceNodeOverloaded
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: cpu, severity: warning}
            exp_annotations:
              summary: 'n1:9090 is short of cpu'
              description: 'The node delays or rejects new work, whatever the speed of the servers. Add nodes, or give the node more cpu.'
              runbook_url: docs/runbook.md#sluicenodeoverloaded

  - name: SluiceNodeOverloaded does not fire
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="memory"}'
        values: '0x57 1x2'
      - series: 'proxy_problems{instance="n1:9090",kind="server"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceNodeOverloaded
        eval_time: 15m
        exp_alerts: []

  - name: SluiceRequestsFailing fires
    interval: 15s
    input_series:
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="b1",kind="failed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="b1",kind="completed"}'
        values: '4x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="b1",kind="failed_clients"}'
        values: '2x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="b1",kind="failed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="b1",kind="completed"}'
        values: '4x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="b1",kind="failed_clients"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceRequestsFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: critical}
            exp_annotations:
              summary: 'Requests are timing out on b1'
              description: 'Most requests of a bucket time out, are abandoned or get no response. Run sluice status to see the cause.'
              runbook_url: docs/runbook.md#sluicerequestsfailing

  - name: SluiceRequestsFailing does not fire
    interval: 15s
    input_series:
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="half",kind="failed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="half",kind="completed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="half",kind="failed_clients"}'
        values: '2x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="half",kind="failed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="half",kind="completed"}'
        values: '5x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="half",kind="failed_clients"}'
        values: '2x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="few",kind="failed"}'
        values: '4x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="few",kind="completed"}'
        values: '0x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="few",kind="failed_clients"}'
        values: '2x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="few",kind="failed"}'
        values: '4x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="few",kind="completed"}'
        values: '0x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="few",kind="failed_clients"}'
        values: '2x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="jobs",kind="failed"}'
        values: '50x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="jobs",kind="completed"}'
        values: '0x60'
      - series: 'proxy_recent_outcomes{instance="n1:9090",bucket_id="jobs",kind="failed_clients"}'
        values: '1x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="jobs",kind="failed"}'
        values: '50x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="jobs",kind="completed"}'
        values: '0x60'
      - series: 'proxy_recent_outcomes{instance="n2:9090",bucket_id="jobs",kind="failed_clients"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceRequestsFailing
        eval_time: 15m
        exp_alerts: []

  - name: SluiceProblem fires
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="client_errors"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceProblem
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: client_errors, severity: warning}
            exp_annotations:
              summary: 'n1:9090 reports a problem: client_errors'
              description: 'Run sluice status to see the problem and its cause.'
              runbook_url: docs/runbook.md#sluiceproblem

  - name: SluiceProblem does not fire
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="client_errors"}'
        values: '0x55 1x4'
      - series: 'proxy_problems{instance="n1:9090",kind="reload"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceProblem
        eval_time: 15m
        exp_alerts: []

  - name: SluiceProblemPersists
    interval: 15s
    input_series:
      - series: 'proxy_problems{instance="n1:9090",kind="server"}'
        values: '1x70'
    alert_rule_test:
      - alertname: SluiceProblemPersists
        eval_time: 14m
        exp_alerts: []
      - alertname: SluiceProblemPersists
        eval_time: 16m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: server, severity: warning}
            exp_annotations:
              summary: 'n1:9090 has had a problem for 15 minutes: server'
              description: 'Run sluice status to see the problem and its cause.'
              runbook_url: docs/runbook.md#sluiceproblempersists

  - name: SluiceTooManyPoolKeys
    interval: 1m
    input_series:
      - series: 'proxy_pool_keys_active{instance="n1:9090",bucket_id="b"}'
        values: '5x30'
      - series: 'proxy_pool_keys_active{instance="n2:9090",bucket_id="b"}'
        values: '5x15 6x15'
      - series: 'proxy_fleet_limit{instance="n1:9090",bucket_id="b"}'
        values: '10x30'
    alert_rule_test:
      - alertname: SluiceTooManyPoolKeys
        eval_time: 15m
        exp_alerts: []
      - alertname: SluiceTooManyPoolKeys
        eval_time: 30m
        exp_alerts:
          - exp_labels: {bucket_id: b, severity: warning}
            exp_annotations:
              summary: 'Bucket b has more pool keys than connections'
              description: 'The nodes need at least 11 connections to b, more than max_connections, so they keep closing and reopening them.'
              runbook_url: docs/runbook.md#sluicetoomanypoolkeys

  - name: SluiceRoutingDiffers fires
    interval: 15s
    input_series:
      - series: 'proxy_routing_differs{instance="n1:9090",setting="routes",nodes="n1 vs. n2"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceRoutingDiffers
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', setting: routes, nodes: n1 vs. n2, severity: critical}
            exp_annotations:
              summary: 'Nodes differ in routes: n1 vs. n2'
              description: 'Writes to one database may reach different servers. sluice status lists the differences.'
              runbook_url: docs/runbook.md#sluiceroutingdiffers

  - name: SluiceRoutingDiffers does not fire
    interval: 15s
    input_series: # a rolling change
      - series: 'proxy_routing_differs{instance="n1:9090",setting="routes",nodes="n1, n2 vs. n3"}'
        values: '1x15 stale'
      - series: 'proxy_routing_differs{instance="n1:9090",setting="routes",nodes="n1 vs. n2, n3"}'
        values: '_x16 1x15'
    alert_rule_test:
      - alertname: SluiceRoutingDiffers
        eval_time: 7m
        exp_alerts: []

  - name: SluiceMovedTenantHeld fires
    interval: 15s
    input_series:
      - series: 'proxy_moves_held{instance="n1:9090"}'
        values: '2x60'
    alert_rule_test:
      - alertname: SluiceMovedTenantHeld
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: critical}
            exp_annotations:
              summary: 'n1:9090 holds a moved tenant'
              description: 'The mapping of n1:9090 differs from the recorded bucket of a moved tenant, so its requests fail there. SHOW MOVES lists the tenants.'
              runbook_url: docs/runbook.md#sluicemovedtenantheld

  - name: SluiceMovedTenantHeld does not fire
    interval: 15s
    input_series:
      - series: 'proxy_moves_held{instance="n1:9090"}'
        values: '0x58 1x2'
    alert_rule_test:
      - alertname: SluiceMovedTenantHeld
        eval_time: 15m
        exp_alerts: []

  - name: SluiceDirectoryStale fires
    interval: 15s
    input_series:
      - series: 'proxy_directory_last_read_successful{instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceDirectoryStale
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'n1:9090 cannot read the tenant directory'
              description: 'n1:9090 routes by its last good mapping, and does not see tenants that were added or moved since.'
              runbook_url: docs/runbook.md#sluicedirectorystale

  - name: SluiceDirectoryStale does not fire
    interval: 15s
    input_series:
      - series: 'proxy_directory_last_read_successful{instance="n1:9090"}'
        values: '1x56 0x4'
    alert_rule_test:
      - alertname: SluiceDirectoryStale
        eval_time: 15m
        exp_alerts: []

  - name: SluiceStoredCodeUnreadable fires
    interval: 15s
    input_series:
      - series: 'proxy_code_problems{instance="n1:9090", bucket_id="b1"}'
        values: '2x80'
    alert_rule_test:
      - alertname: SluiceStoredCodeUnreadable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'Stored code cannot be read in bucket b1'
              description: 'n1:9090 cannot read procedures and triggers in b1. Run SHOW POOLING to see the lock or permission.'
              runbook_url: docs/runbook.md#sluicestoredcodeunreadable

  - name: SluiceStoredCodeUnreadable does not fire
    interval: 15s
    input_series:
      - series: 'proxy_code_problems{instance="n1:9090", bucket_id="b1"}'
        values: '0x40 2x40'
    alert_rule_test:
      - alertname: SluiceStoredCodeUnreadable
        eval_time: 20m
        exp_alerts: []

  - name: SluiceDirectoryNamesMissing fires
    interval: 15s
    input_series:
      - series: 'proxy_directory_missing_names{instance="n1:9090"}'
        values: '3x60'
    alert_rule_test:
      - alertname: SluiceDirectoryNamesMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'Names are missing from the tenant directory of n1:9090'
              description: 'n1:9090 keeps their last bucket, because their removal would send them to another server. Restore them or confirm the removal.'
              runbook_url: docs/runbook.md#sluicedirectorynamesmissing

  - name: SluiceDirectoryNamesMissing does not fire
    interval: 15s
    input_series:
      - series: 'proxy_directory_missing_names{instance="n1:9090"}'
        values: '0x56 3x4'
    alert_rule_test:
      - alertname: SluiceDirectoryNamesMissing
        eval_time: 15m
        exp_alerts: []

  - name: SluiceDirectoryNotSaved fires
    interval: 15s
    input_series:
      - series: 'proxy_directory_saved{instance="n1:9090"}'
        values: '0x60'
    alert_rule_test:
      - alertname: SluiceDirectoryNotSaved
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', severity: warning}
            exp_annotations:
              summary: 'n1:9090 cannot save the tenant directory'
              description: 'n1:9090 has no saved copy of the directory, and will not start while the source is unavailable.'
              runbook_url: docs/runbook.md#sluicedirectorynotsaved

  - name: SluiceDirectoryNotSaved does not fire
    interval: 15s
    input_series:
      - series: 'proxy_directory_saved{instance="n1:9090"}'
        values: '1x56 0x4'
    alert_rule_test:
      - alertname: SluiceDirectoryNotSaved
        eval_time: 15m
        exp_alerts: []

  - name: SluiceLoginsRefused fires
    interval: 15s
    input_series:
      - series: 'proxy_backend_dials_total{bucket_id="b1",instance="n1:9090",result="refused"}'
        values: '0+30x80'
    alert_rule_test:
      - alertname: SluiceLoginsRefused
        eval_time: 18m
        exp_alerts:
          - exp_labels: {bucket_id: b1, severity: warning}
            exp_annotations:
              summary: 'SQL Server for bucket b1 is rejecting logins'
              description: 'The server of b1 rejects more than one login per second.'
              runbook_url: docs/runbook.md#sluiceloginsrefused

  - name: SluiceLoginsRefused does not fire
    interval: 15s
    input_series:
      - series: 'proxy_backend_dials_total{bucket_id="b1",instance="n1:9090",result="refused"}'
        values: '0+9x80'
    alert_rule_test:
      - alertname: SluiceLoginsRefused
        eval_time: 18m
        exp_alerts: []

  - name: SluiceClientsDropped fires
    interval: 15s
    input_series:
      - series: 'proxy_clients_dropped_total{instance="n1:9090",reason="tls"}'
        values: '0+30x80'
    alert_rule_test:
      - alertname: SluiceClientsDropped
        eval_time: 18m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', reason: tls, severity: warning}
            exp_annotations:
              summary: 'n1:9090 is dropping clients before login: tls'
              description: 'For ten minutes, n1:9090 has dropped more than one client per second with the reason tls.'
              runbook_url: docs/runbook.md#sluiceclientsdropped

  - name: SluiceClientsDropped does not fire
    interval: 15s
    input_series:
      - series: 'proxy_clients_dropped_total{instance="n1:9090",reason="tls"}'
        values: '0+9x80'
      - series: 'proxy_clients_dropped_total{instance="n1:9090",reason="hung_up"}'
        values: '0+90x80'
    alert_rule_test:
      - alertname: SluiceClientsDropped
        eval_time: 18m
        exp_alerts: []

  - name: SluiceActorRestarts fires
    interval: 15s
    input_series:
      - series: 'proxy_actor_restarts_total{instance="n1:9090",kind="bucket"}'
        values: '0x20 1x40'
    alert_rule_test:
      - alertname: SluiceActorRestarts
        eval_time: 8m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: bucket, severity: warning}
            exp_annotations:
              summary: 'An internal component panicked on n1:9090'
              description: 'An actor of kind bucket was restarted on n1:9090 in the last 15 minutes. Please report this as a bug.'
              runbook_url: docs/runbook.md#sluiceactorrestarts

  - name: SluiceActorRestarts does not fire
    interval: 15s
    input_series:
      - series: 'proxy_actor_restarts_total{instance="n1:9090",kind="bucket"}'
        values: '1x60'
    alert_rule_test:
      - alertname: SluiceActorRestarts
        eval_time: 8m
        exp_alerts: []

  - name: SluiceMailboxFull fires
    interval: 15s
    input_series:
      - series: 'proxy_actor_mailbox_dropped_total{instance="n1:9090",kind="bucket"}'
        values: '0+1x60'
    alert_rule_test:
      - alertname: SluiceMailboxFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: bucket, severity: critical}
            exp_annotations:
              summary: 'n1:9090 is overloaded'
              description: 'A bucket mailbox on n1:9090 overflowed. Requests failed with error 50011, or messages between nodes were dropped.'
              runbook_url: docs/runbook.md#sluicemailboxfull

  - name: SluiceMailboxFull does not fire
    interval: 15s
    input_series:
      - series: 'proxy_actor_mailbox_dropped_total{instance="n1:9090",kind="bucket"}'
        values: '1x60'
      - series: 'proxy_actor_mailbox_dropped_total{instance="n1:9090",kind="session"}'
        values: '0+1x60'
    alert_rule_test:
      - alertname: SluiceMailboxFull
        eval_time: 15m
        exp_alerts: []

  - name: SluiceGovernorBehind fires
    interval: 15s
    input_series:
      - series: 'proxy_actor_mailbox_depth{instance="n1:9090",kind="bucket"}'
        values: '6000x60'
    alert_rule_test:
      - alertname: SluiceGovernorBehind
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: 'n1:9090', kind: bucket, severity: warning}
            exp_annotations:
              summary: 'n1:9090 has an internal backlog'
              description: '6000 messages are waiting in the bucket mailboxes of n1:9090.'
              runbook_url: docs/runbook.md#sluicegovernorbehind

  - name: SluiceGovernorBehind does not fire
    interval: 15s
    input_series:
      - series: 'proxy_actor_mailbox_depth{instance="n1:9090",kind="bucket"}'
        values: '6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10 6000 10'
    alert_rule_test:
      - alertname: SluiceGovernorBehind
        eval_time: 15m
        exp_alerts: []
