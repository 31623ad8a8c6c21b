package telemetry

import (
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

//go:generate go test -count=1 -vet=off -run ^TestReferenceIsDocumented$ . -update

// family describes one metric: its HELP and TYPE lines, and its row in
// docs/reference/metrics.md.
type family struct {
	Name string
	metricType
	Labels string // separated by spaces
	Help   string
	When   string // a key of conditions in reference_test.go; empty if the metric is always exported
}

// metricType is a metric's type in Prometheus, and the rule by which the serving process includes the values of the
// processes that an upgrade has left.
type metricType struct {
	Kind string
	rule combiningRule
}

var (
	counter      = metricType{"counter", sumCounters}
	histogram    = metricType{"histogram", sumCounters}
	summedGauge  = metricType{"gauge", sumGauges}
	highestGauge = metricType{"gauge", maxGauges}

	// These keep the serving process's value. They describe the node's configuration or membership, one process's
	// resources, or an event that every process counts, such as a reload.
	ownCounter   = metricType{"counter", keepOwn}
	ownHistogram = metricType{"histogram", keepOwn}
	ownSummary   = metricType{"summary", keepOwn}
	ownGauge     = metricType{"gauge", keepOwn}
)

// section is a part of the reference.
type section struct {
	title    string
	families []family
}

// reference lists every metric that a node may export. A test compares it with
// the metrics of a running node.
var reference = []section{
	{"Backend connections", []family{
		{"proxy_connections_active", summedGauge, "bucket_id", "Backend connections in use by clients.", ""},
		{"proxy_connections_idle", summedGauge, "bucket_id", "Idle backend connections in the pool.", ""},
		{"proxy_connections_opening", summedGauge, "bucket_id", "Backend connections that are connecting or logging in.", ""},
		{"proxy_connections_cleaning", summedGauge, "bucket_id", "Backend connections that are being reset or health-checked.", ""},
		{"proxy_connections_closing", summedGauge, "bucket_id", "Closing backend connections, which still count toward the limit.", ""},
		{"proxy_connections_unanswered", summedGauge, "bucket_id", "Closing backend connections whose close the server has not confirmed yet.", ""},
		{"proxy_connections_open", summedGauge, "bucket_id", "All backend connections: active, idle, opening, cleaning and closing. Can exceed the limit after a failover from a hung server.", ""},
		{"proxy_connections_counted", summedGauge, "bucket_id", "Backend connections that count against the limit: the most that one server may have. Exceeds the limit only after the limit was lowered.", ""},
		{"proxy_pool_keys_active", ownGauge, "bucket_id", "Pool keys in regular use on this node. Each needs at least one connection.", ""},
		{"proxy_connections_max", ownGauge, "bucket_id", "The configured max_connections.", ""},
		{"proxy_connections_min_idle", ownGauge, "bucket_id", "The configured min_idle.", ""},
		{"proxy_connections_total", counter, "bucket_id status", "Requests for a backend connection, by outcome: acquired, acquired_after_wait, timeout, cancelled (the client left), rejected_queue_full, error (the backend login failed). Status released counts connections that clients returned.", ""},
		{"proxy_backend_up", ownGauge, "bucket_id", "1 if the last attempt to reach the server succeeded, or if there has been none.", ""},
		{"proxy_backend_reset_check_failed", highestGauge, "bucket_id", "1 if the latest reset check failed or could not run. SHOW POOLING shows the reason.", ""},
		{"proxy_backend_dials_total", counter, "bucket_id result", "Backend logins, by result: opened, refused (by the server), unreachable, called_off (skipped or canceled).", ""},
		{"proxy_backend_closes_total", counter, "bucket_id reason", "Pooled backend connections that this node closed, by reason: broken, clean_failed, database_released (a statement needed exclusive access), died_while_idle, evicted (the slot was needed for another login), fits_no_client, login_changed, max_idle_time, max_lifetime, over_the_limit, password_checked (a login that checked a password made it redundant), paused, reset_unsafe (the server failed the reset check), retired (its server is no longer primary), shutting_down, slot_lost, target_changed.", "event"},
		{"proxy_backend_cleans_total", counter, "bucket_id kind result", "Resets (kind clean) and health checks (kind check) of backend connections, by result: ok, failed.", ""},
		{"proxy_failovers_total", counter, "bucket_id reason", "Signs of a server failover, by reason: host_changed (a database moved to a failover host or mirroring partner), address_changed (DNS), server_changed (another server answers at the same address), role_error (a database is read-only or not primary), unresponsive (the server stopped acknowledging packets). Equal events count once per minute.", ""},
		{"proxy_backends_failing_total", counter, "bucket_id", "Backend connections closed because they returned only the same error to several clients in a row.", ""},
		{"proxy_backend_login_seconds", histogram, "bucket_id", "Time to open a backend connection: TCP connect, TLS handshake and login.", ""},
	}},
	{"Queue", []family{
		{"proxy_queue_length", summedGauge, "bucket_id", "Requests waiting for a backend connection, a lookup of stored code or the end of a pause.", ""},
		{"proxy_bucket_paused", ownGauge, "bucket_id", "1 while the bucket is paused on this node.", ""},
		{"proxy_queue_max", ownGauge, "bucket_id", "The configured max_queue_size; 0 means unlimited.", ""},
		{"proxy_extended_waits", summedGauge, "bucket_id", "Requests that keep waiting beyond queue_timeout.", ""},
		{"proxy_extended_wait_holder_seconds", highestGauge, "bucket_id spid app", "How long a client has kept a connection without using it. Only the three longest idle holders of a bucket have a series.", "holders"},
		{"proxy_queue_oldest_wait_seconds", highestGauge, "bucket_id", "Wait time of the oldest queued or paused request; 0 if there is none.", ""},
		{"proxy_queue_paused", summedGauge, "bucket_id", "The part of proxy_queue_length that waits for the end of a pause of clients, outside max_queue_size.", ""},
		{"proxy_queue_wait_seconds", histogram, "bucket_id", "Time in the queue, including waits of 0, timeouts, and waits for a lookup of stored code.", ""},
		{"proxy_admission_waiting", summedGauge, "kind", "Work that waits for CPU time in the node's admission queue, by kind: request, login (a TLS handshake or an unencrypted login), connection (a client that is about to use TLS).", ""},
	}},
	{"Requests", []family{
		{"proxy_requests_total", counter, "bucket_id type", "Client requests, by type: sql_batch, rpc, transaction_manager, bulk_load.", ""},
		{"proxy_query_duration_seconds", histogram, "bucket_id", "Time from the end of a request to the end of its response.", ""},
		{"proxy_cancels_total", counter, "bucket_id by", "Requests canceled by the client, or by the proxy because the client disconnected.", ""},
		{"proxy_empty_commits_total", counter, "bucket_id", "Commits that failed with error 50044 and were rolled back, because an earlier request was skipped. Their clients stayed connected.", ""},
		{"proxy_connection_errors_total", counter, "bucket_id error_type", "Sluice's errors by their names in errors.md, logins that the server rejected (login_refused), and failed resets and health checks (clean_failed).", ""},
	}},
	{"Clients", []family{
		{"proxy_clients_connected", summedGauge, "", "Client connections to this node.", ""},
		{"proxy_clients_relayed", summedGauge, "", "Clients whose TLS connection is relayed by the process of an earlier version.", ""},
		{"proxy_clients_max", ownGauge, "", "The configured max_client_connections; 0 means unlimited.", ""},
		{"proxy_clients_accepted_total", counter, "", "Client connections accepted.", ""},
		{"proxy_clients_dropped_total", counter, "reason", "Clients disconnected before their login completed, by reason: login_timeout, hung_up, protocol, tls, encryption, forced_encryption, strict_disabled, network, no_route, max_client_connections, out_of_files.", ""},
		{"proxy_clients_mars_total", counter, "", "Clients that requested MARS (MultipleActiveResultSets).", ""},
		{"proxy_unread_result_bytes", summedGauge, "", "Memory for results that stalled or MARS clients have not read, out of mars_memory.", ""},
		{"proxy_login_seconds", histogram, "", "Time from accepting a client connection to the login response.", ""},
		{"proxy_sessions", summedGauge, "bucket_id state", "Client sessions, by state: login, idle, idle_in_transaction, waiting (for a backend connection), busy (running a request), closing.", ""},
		{"proxy_transactions_open", summedGauge, "bucket_id", "Client sessions with an open transaction.", ""},
		{"proxy_transaction_oldest_seconds", highestGauge, "bucket_id", "Age of the oldest open transaction; 0 if there is none.", ""},
		{"proxy_tls_handshakes_total", counter, "version", "Completed TLS handshakes with clients.", "tls"},
		{"proxy_tls_handshake_failures_total", counter, "", "Failed TLS handshakes with clients.", "tls"},
		{"proxy_tls_certificate_expiry_timestamp_seconds", ownGauge, "", "Earliest expiry of the certificate presented to clients and of the servers' validated chains, in Unix time.", "certificate"},
		{"proxy_tls_client_crl_expiry_timestamp_seconds", ownGauge, "", "Earliest expiry of a CRL for client certificates, in Unix time.", "crl"},
	}},
	{"Transaction pooling", []family{
		{"proxy_connections_pinned", summedGauge, "bucket_id pin_reason", "Clients that are pinned in transaction pooling, or have a dedicated connection in any pooling mode, by reason.", "event"},
		{"proxy_pinning_duration_seconds", histogram, "bucket_id pin_reason", "Duration of pins that have ended.", "event"},
		{"proxy_pin_oldest_seconds", highestGauge, "bucket_id", "Age of the oldest pin; 0 if there is none.", ""},
		{"proxy_connections_needed", summedGauge, "bucket_id reason", "Connections in use that a waiting request could not get at once, by reason: open_edit, pin, other_hold or running. A client counts as running while it has a request.", ""},
		{"proxy_connections_held", summedGauge, "bucket_id", "Connections that open edits, pins and session pooling keep. It omits transactions that only await an inspection, unless they have prevented one for 10 seconds.", ""},
		{"proxy_idle_holders", summedGauge, "bucket_id reason", "Clients that have kept a connection for a second or more and are not using it, by reason: unread_result, pin_ and the pin's reason, or transaction_ and why it cannot be released (writes, lock_hint, other_statement, linked_server, spid, id, nested, isolation, unreadable_code, unread_code, unconfirmed_code, begun_by_sql, failed, pinned, silenced_state, last_value, server, raised, not_analyzed, mentions_state, other).", ""},
		{"proxy_inspected_transactions_total", counter, "bucket_id result", "Idle transactions about which the server has answered, by result: empty, not_empty (it has written or holds a lock).", "transaction"},
		{"proxy_inspection_inactive", highestGauge, "bucket_id", "1 while `pool.inspect_transactions` is on but cannot work. `SHOW POOLING` shows the reason.", "transaction"},
		{"proxy_blocked_connections", highestGauge, "bucket_id", "Connections of the whole fleet that wait for the bucket's largest head blocker, plus one for each request that is set aside. It needs inspection, and is 0 without a queue or such requests.", "transaction"},
		{"proxy_set_aside_requests", summedGauge, "bucket_id", "Requests that wait for a lock without a connection.", "transaction"},
		{"proxy_set_aside_total", counter, "bucket_id", "Times that a blocked request was set aside.", "transaction"},
		{"proxy_idle_blocker_timeouts_total", counter, "bucket_id", "Clients that `idle_blocker_timeout` has rolled back.", "transaction"},
		{"proxy_saved_table_clients", summedGauge, "bucket_id", "Clients whose temporary tables are saved in the node's memory.", "transaction"},
		{"proxy_saved_table_bytes", summedGauge, "bucket_id", "Memory for those tables, out of `pool.saved_table_memory`.", "transaction"},
		{"proxy_table_saves_total", counter, "bucket_id", "Times that a client's temporary tables were saved.", "transaction"},
		{"proxy_table_save_failures_total", counter, "bucket_id reason", "Attempts to save temporary tables that left the client pinned, by the reason that `SHOW PINS` shows.", "event"},
		{"proxy_table_restores_total", counter, "bucket_id", "Times that a client's saved tables were restored on a server connection.", "transaction"},
		{"proxy_table_restore_failures_total", counter, "bucket_id", "Failed attempts to restore saved tables.", "transaction"},
		{"proxy_node_round_trips_total", counter, "bucket_id purpose waited", "Requests that Sluice itself sent to the server in transaction pooling, or to a former server, except for cleaning and health checks. `purpose` is `setup` (reset, `USE` and `SET`, perhaps with `BEGIN`), `begin`, `prepare`, `unprepare`, `catalog`, `save_values`, `restore_values`, `save_tables`, `restore_tables`, `release` (of a read-only transaction), `inspect` (whether idle transactions have written) or `probe` (what state a request has left). `waited` is `true` if a client's request waited for it.", ""},
		{"proxy_code_cache_bytes", ownGauge, "", "Estimated memory of the cache of stored code.", ""},
		{"proxy_code_cache_max_bytes", ownGauge, "", "The limit of that cache: `pool.code_cache_memory`, or its default.", ""},
		{"proxy_code_cache_evictions_total", counter, "", "Entries that were dropped because that cache was full.", ""},
		{"proxy_code_check_delay_seconds", highestGauge, "bucket_id", "How long a change of stored code that bypasses Sluice may currently go unnoticed. 0 if no database is in use, or `pool.code_checks_per_second` is 0.", "code"},
		{"proxy_code_problems", highestGauge, "bucket_id", "Catalogs of stored code that cannot be read at the moment. `SHOW POOLING` names the causes.", "code"},
		{"proxy_backend_resets_total", counter, "bucket_id", "Resets that Sluice requested, mostly because a connection passed to another client.", ""},
		{"proxy_observed_requests_total", counter, "bucket_id app", "Requests analyzed, by application. Applications beyond the first 100 are counted as other.", "observe"},
		{"proxy_observed_pins_total", counter, "bucket_id app pin_reason", "Requests that would have pinned the client in transaction pooling, and logins that need a dedicated connection, by reason.", "observe"},
	}},
	{"Fleet", []family{
		{"proxy_slots_usable", summedGauge, "bucket_id", "Backend connections that this node may currently have open.", ""},
		{"proxy_slots_owned", summedGauge, "bucket_id", "Slots that the ledger assigns to this node, including lent ones. A standalone node owns all slots.", ""},
		{"proxy_fleet_limit", ownGauge, "bucket_id", "The max_connections in the ledger, which applies to all nodes together.", ""},
		{"proxy_fleet_connections_open", ownGauge, "bucket_id", "Open backend connections of all nodes, according to gossip.", ""},
		{"proxy_fleet_connections_active", ownGauge, "bucket_id", "Backend connections in use on all nodes, according to gossip.", ""},
		{"proxy_fleet_queue_length", ownGauge, "bucket_id", "Queued requests on all nodes, according to gossip.", ""},
		{"proxy_ledger_state", ownGauge, "", "State of the ledger: 0 not contacted yet, 1 open, 2 recovering, 3 unreachable.", ""},
		{"proxy_ledger_valid_seconds", ownGauge, "", "Time for which this node may keep using its slots if no further heartbeat is acknowledged.", ""},
		{"proxy_ledger_members", ownGauge, "", "Nodes registered in the ledger.", ""},
		{"proxy_fleet_inside", ownGauge, "", "1 if this node has joined the fleet and may use slots.", ""},
		{"proxy_fences_total", counter, "", "Times that this node was fenced.", ""},
		{"proxy_fleet_conflicts", ownGauge, "", "Fleet problems in /health that come from the configuration, such as settings that differ between nodes.", ""},
		{"proxy_witnesses_heard", ownGauge, "", "Witnesses that acknowledged this node's heartbeat within the slot timeout.", ""},
		{"proxy_witnesses_quorum", ownGauge, "", "Witnesses needed for a majority.", ""},
		{"proxy_redis_operations_total", counter, "operation status", "Ledger calls to Redis. Status ERROR means that the call failed or timed out.", "fleet"},
		{"proxy_redis_seconds", histogram, "operation", "Duration of ledger calls to Redis.", "fleet"},
		{"proxy_gossip_members", ownGauge, "", "Live nodes according to gossip, including this one.", ""},
		{"proxy_peers_connected", ownGauge, "", "Nodes to which this node has a peer connection.", "fleet"},
	}},
	{"Node", []family{
		{"proxy_uptime_seconds", ownGauge, "", "Time since the node started.", ""},
		{"proxy_build_info", ownGauge, "version instance_id", "Always 1. The labels identify the version and the node.", ""},
		{"proxy_node_ready", ownGauge, "", "1 if /health/ready succeeds.", ""},
		{"proxy_pauses", ownGauge, "", "Database, user, application and address pauses in effect on this node.", ""},
		{"proxy_routing_differs", ownGauge, "setting nodes", "1 for each setting of routing in which nodes differ; 0 with empty labels if there is none.", ""},
		{"proxy_moves_recorded", ownGauge, "", "Tenants whose move is recorded.", ""},
		{"proxy_moves_held", highestGauge, "", "Moved tenants that this node has quarantined.", ""},
		{"proxy_recent_outcomes", ownGauge, "bucket_id kind", "The counts of SHOW TIMEOUTS, by kind: completed, failed (timed out, abandoned or unanswered), failed_clients.", ""},
		{"proxy_problems", highestGauge, "kind", "Problems that sluice status lists for this node, by kind: " + strings.Join(status.ProblemKinds, ", ") + ".", ""},
		{"proxy_node_draining", ownGauge, "", "1 while the node is draining.", ""},
		{"proxy_config_reloads_total", ownCounter, "result", "Configuration reloads, by result: applied, refused.", ""},
		{"proxy_config_last_reload_successful", ownGauge, "", "1 if the last reload succeeded, or if there has been none.", ""},
		{"proxy_config_last_reload_success_timestamp_seconds", ownGauge, "", "When the running configuration was loaded, in Unix time.", ""},
		{"proxy_directory_entries", ownGauge, "", "Names in the current tenant directory mapping.", "directory"},
		{"proxy_directory_last_read_successful", ownGauge, "", "1 if the last read of the tenant directory succeeded; 0 if the node uses its last good mapping.", "directory"},
		{"proxy_directory_last_read_success_timestamp_seconds", ownGauge, "", "When the current mapping was last read from its source, in Unix time.", "directory"},
		{"proxy_directory_missing_names", ownGauge, "", "Names whose removal from the tenant directory is not confirmed yet. Unconfirmed removals from `databases` count too, and are reported even without a directory.", "directory"},
		{"proxy_directory_saved", ownGauge, "", "1 if the current mapping is saved in limits.state_dir for the next startup.", "directory"},
		{"proxy_audit_findings_total", counter, "kind", "Inconsistencies found by the node's self-check: slot_without_connection, connection_without_slot, connection_without_client, actor_without_socket. Any value above 0 indicates a bug.", ""},
		{"proxy_actor_mailbox_depth", ownGauge, "kind", "Internal messages waiting for the pool managers (kind bucket) and the slot manager (kind keeper).", ""},
		{"proxy_actor_mailbox_dropped_total", counter, "kind", "Internal messages rejected because a mailbox was full.", ""},
		{"proxy_actor_restarts_total", counter, "kind", "Actors restarted after a panic.", ""},
		{"proxy_recovered_panics_total", counter, "site", "Panics that the node has survived, by the work that failed: request, idle_task, stored_code, server_login, arrival. Any value above 0 indicates a bug.", ""},
	}},
	internalMetrics,
	runtimeMetrics,
	processMetrics,
}

// internalMetrics serve to diagnose Sluice itself. The manual lists them without descriptions.
var internalMetrics = section{"Internals", []family{
	{"proxy_connections_spare", summedGauge, "bucket_id", "Opening connections that were prepared in advance and wait for a login.", ""},
	{"proxy_backend_spares_total", counter, "bucket_id result", "Connections prepared in advance, by result: used (for a login), abandoned (failed or closed without a login, which the server may log as an error).", ""},
	{"proxy_queue_newest_first", highestGauge, "bucket_id", "1 while queued requests keep timing out, so that newer requests may pass those that cannot finish; otherwise 0.", ""},
	{"proxy_admission_waits_total", counter, "kind result", "Waits in the admission queue, by result: admitted, abandoned (timed out, canceled or disconnected).", ""},
	{"proxy_admission_wait_seconds_total", counter, "kind", "Total time of the waits in the admission queue.", ""},
	{"proxy_acquire_seconds", histogram, "bucket_id", "Time to obtain a backend connection, including any backend login.", ""},
	{"proxy_tds_packets_total", counter, "bucket_id direction type", "TDS packets forwarded, by message type and direction: client (from the client) or server (to the client).", ""},
	{"proxy_upgrade_clients_total", counter, "result", "Attempts to pass a client to the serving process since the last upgrade, by result: passed, declined (by that process), withdrawn (it responded late, or the client ended).", ""},
	{"proxy_buffered_request_bytes", summedGauge, "", "Memory for the parts of requests beyond 64 KiB, out of a quarter of mars_memory.", ""},
	{"proxy_settings_replays_total", counter, "bucket_id", "Batches sent to restore a client's session state on a backend connection.", ""},
	{"proxy_node_query_failures_total", counter, "bucket_id purpose", "Failed requests of Sluice itself, including logins for catalog queries.", ""},
	{"proxy_code_holds", summedGauge, "bucket_id", "Backend connections with an unread-code pin.", "code"},
	{"proxy_prepared_statements", ownGauge, "bucket_id", "Prepared statement texts in the cache.", "transaction"},
	{"proxy_prepared_bytes", ownGauge, "bucket_id", "Memory used by the cached prepared statement texts.", "transaction"},
	{"proxy_prepared_cache_hits_total", counter, "bucket_id", "Executions of a statement that was already prepared on the backend connection.", "transaction"},
	{"proxy_prepared_cache_misses_total", counter, "bucket_id", "Executions of a statement that first had to be prepared on the backend connection.", "transaction"},
	{"proxy_prepared_cache_evictions_total", counter, "bucket_id", "Prepared statements evicted because a backend connection had too many.", "transaction"},
	{"proxy_slots_borrowed", summedGauge, "bucket_id", "Slots that this node has borrowed from other nodes.", ""},
	{"proxy_slots_lent", summedGauge, "bucket_id", "Slots that this node has lent to other nodes.", ""},
	{"proxy_slots_owed", summedGauge, "bucket_id", "Slots that this node must return to the ledger as they become free.", ""},
	{"proxy_slots_borrowed_total", counter, "", "Slots borrowed from other nodes.", ""},
	{"proxy_slots_lent_total", counter, "", "Slots lent to other nodes.", ""},
	{"proxy_fleet_slots_owned", ownGauge, "bucket_id", "Slots owned by all nodes, according to gossip.", ""},
	{"proxy_ledger_relayed_total", counter, "", "Ledger calls relayed for nodes that cannot reach Redis.", ""},
	{"proxy_instance_heartbeat", ownGauge, "instance_id", "Seconds since the ledger last responded to this node; -1 if it never has.", ""},
	{"proxy_gossip_bytes_total", counter, "", "Bytes sent in gossip packets, excluding full state exchanges.", "fleet"},
	{"proxy_gossip_packets_total", counter, "", "Gossip packets sent.", "fleet"},
	{"proxy_gossip_queue_length", ownGauge, "", "Gossip messages waiting to be sent.", "fleet"},
	{"proxy_fleet_rejected_total", counter, "port", "Incoming connections and packets that were not recognized as a member's, such as health checks, by port: gossip, peer.", "fleet"},
	{"proxy_gossip_malformed_total", counter, "", "Gossip messages that could not be decoded.", "fleet"},
	{"proxy_gossip_health", ownGauge, "", "Gossip health score, from 0 (healthy) to 7. It rises when this node misses gossip deadlines.", "fleet"},
	{"proxy_peer_bytes_total", counter, "direction", "Bytes exchanged with other nodes, by direction: in, out.", "fleet"},
	{"proxy_peer_messages_total", counter, "direction", "Messages exchanged with other nodes, by direction: in, out.", "fleet"},
	{"proxy_peer_dropped_total", counter, "", "Messages to other nodes that were dropped because a connection failed or a buffer was full.", "fleet"},
	{"proxy_actors", summedGauge, "kind", "Running actors (internal components), by kind.", ""},
	{"proxy_actor_messages_total", counter, "kind", "Messages processed by actors.", ""},
}}

// familiesByName returns all metric families, keyed by name.
func familiesByName() map[string]family {
	all := map[string]family{}
	for _, s := range reference {
		for _, f := range s.families {
			all[f.Name] = f
		}
	}
	return all
}
