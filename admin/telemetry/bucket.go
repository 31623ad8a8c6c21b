package telemetry

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
)

// BucketMetrics holds the instruments of one bucket.
type BucketMetrics struct {
	Governor *bucket.Metrics
	Session  *session.BucketMetrics
	Pins     session.PinMetrics
	Logins   readiness.LoginTimer

	set      bucketSet
	counters *counterCache // created on first use
	apps     *appNames
	prepared sync.Once
	code     sync.Once

	inspectorOnce sync.Once
}

// bucketSet creates the metrics of one bucket. It records their names, so that they can be
// unregistered when the bucket is removed. Clients can outlive their bucket; the metrics that they ask
// for afterward are not exported.
type bucketSet struct {
	m  *Metrics
	id string
}

func (b bucketSet) name(metric, labels string) (full string, served bool) {
	full = fmt.Sprintf("%s{bucket_id=%q%s}", metric, b.id, labels)
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	if b.m.names[b.id] == nil {
		return full, false
	}
	b.m.names[b.id] = append(b.m.names[b.id], full)
	return full, true
}

func (b bucketSet) counter(metric, labels string) *metrics.Counter {
	name, served := b.name(metric, labels)
	if !served {
		return new(metrics.Counter)
	}
	return b.m.set.GetOrCreateCounter(name)
}

// gaugeOf returns a gauge that reads f, or a settable gauge if f is nil.
func (b bucketSet) gaugeOf(metric, labels string, f func() float64) *metrics.Gauge {
	name, served := b.name(metric, labels)
	if !served {
		return new(metrics.Gauge)
	}
	return b.m.set.GetOrCreateGauge(name, f)
}

func (b bucketSet) histogram(metric, labels string, bounds []float64) *metrics.PrometheusHistogram {
	name, served := b.name(metric, labels)
	set := b.m.set
	if !served {
		set = metrics.NewSet()
	}
	return set.GetOrCreatePrometheusHistogramExt(name, bounds)
}

// Bucket registers and returns the instruments of a newly added bucket.
func (m *Metrics) Bucket(id string) *BucketMetrics {
	m.mu.Lock()
	m.names[id] = []string{}
	m.mu.Unlock()
	set := bucketSet{m, id}
	b := &BucketMetrics{
		set: set, counters: &counterCache{byName: map[string]*metrics.Counter{}, set: set}, apps: &appNames{known: map[string]bool{}},
		Pins: &pinMetrics{set: set, byReason: map[string]pinMetric{}},
	}
	b.Governor, b.Session = set.governor(b.counters), set.session(b.counters)
	b.Session.CodeWait = b.Governor.QueueWait
	b.Session.Pool = &b.Governor.Gauges
	b.Logins.Metric = b.Governor.LoginSeconds
	b.Governor.LoginSeconds = &b.Logins
	set.gaugeOf("proxy_extended_waits", "", func() float64 { return float64(b.Session.ExtendedWaits()) })
	set.gaugeOf("proxy_queue_length", "", func() float64 { return float64(b.Session.Waiting()) })
	set.gaugeOf("proxy_queue_paused", "", func() float64 { return float64(b.Session.PausedWaits()) })
	set.gaugeOf("proxy_queue_oldest_wait_seconds", "", func() float64 { return b.Session.LongestWait(time.Now()).Seconds() })
	return b
}

func (b bucketSet) governor(lazy *counterCache) *bucket.Metrics {
	status := func(s string) bucket.Counter {
		return b.counter("proxy_connections_total", fmt.Sprintf(",status=%q", s))
	}
	dials := func(result string) bucket.Counter {
		return b.counter("proxy_backend_dials_total", fmt.Sprintf(",result=%q", result))
	}
	cleans := func(kind, result string) bucket.Counter {
		return b.counter("proxy_backend_cleans_total", fmt.Sprintf(",kind=%q,result=%q", kind, result))
	}
	g := &bucket.Metrics{
		Acquired: status("acquired"), AcquiredAfterWait: status("acquired_after_wait"), Released: status("released"),
		QueueTimeout: status("timeout"), QueueFull: status("rejected_queue_full"), Cancelled: status("cancelled"),
		DialFailed: status("error"), CleanFailed: lazy.get("proxy_connection_errors_total", `,error_type="clean_failed"`),
		Dials:   bucket.Dials{Opened: dials("opened"), Refused: dials("refused"), Unreachable: dials("unreachable"), CalledOff: dials("called_off")},
		Cleaned: cleans("clean", "ok"), Unclean: cleans("clean", "failed"), Checked: cleans("check", "ok"), CheckFailed: cleans("check", "failed"),
		Closed: func(reason string) bucket.Counter {
			return lazy.get("proxy_backend_closes_total", fmt.Sprintf(",reason=%q", reason))
		},
		Failovers: func(reason string) bucket.Counter {
			return lazy.get("proxy_failovers_total", fmt.Sprintf(",reason=%q", reason))
		},
		SparesUsed:      b.counter("proxy_backend_spares_total", `,result="used"`),
		SparesAbandoned: b.counter("proxy_backend_spares_total", `,result="abandoned"`),
		QueueWait:       b.histogram("proxy_queue_wait_seconds", "", waitBounds),
		AcquireSeconds:  b.histogram("proxy_acquire_seconds", "", waitBounds),
		LoginSeconds:    b.histogram("proxy_backend_login_seconds", "", loginBounds),
	}
	// These counters are created at 0; otherwise increase() would miss the first failover.
	for _, reason := range []backend.EventKind{backend.HostChanged, backend.AddressChanged, backend.ServerChanged, backend.RoleError, backend.Unresponsive} {
		g.Failovers(string(reason))
	}
	v := &g.Gauges
	for name, value := range map[string]*atomic.Int64{
		"proxy_connections_opening": &v.Dialing, "proxy_connections_spare": &v.Spare,
		"proxy_connections_cleaning": &v.Cleaning, "proxy_connections_closing": &v.Closing, "proxy_connections_open": &v.Open,
		"proxy_connections_unanswered": &v.Unanswered, "proxy_connections_counted": &v.Counted,
		"proxy_connections_max": &v.Limit, "proxy_connections_min_idle": &v.MinIdle, "proxy_slots_usable": &v.Slots, "proxy_pool_keys_active": &v.ActiveKeys,
		"proxy_queue_max": &v.QueueMax, "proxy_queue_newest_first": &v.NewestFirst, "proxy_bucket_paused": &v.Paused,
	} {
		b.gaugeOf(name, "", func() float64 { return float64(value.Load()) })
	}
	b.gaugeOf("proxy_connections_active", "", func() float64 { return float64(v.InUse()) })
	b.gaugeOf("proxy_connections_idle", "", func() float64 { return float64(v.Unused()) })
	b.gaugeOf("proxy_backend_up", "", func() float64 { return bit(v.Failure.Load() == nil) })
	b.gaugeOf("proxy_backend_reset_check_failed", "", func() float64 { return bit(v.Reset().Failed) })
	return g
}

func (b bucketSet) session(lazy *counterCache) *session.BucketMetrics {
	cancels := func(by string) session.Counter {
		return b.counter("proxy_cancels_total", fmt.Sprintf(",by=%q", by))
	}
	roundTrips := func(p roundtrip.Purpose, waited bool) roundtrip.Counter {
		return lazy.get("proxy_node_round_trips_total", fmt.Sprintf(`,purpose=%q,waited="%t"`, p, waited))
	}
	roundTrips(roundtrip.Setup, true) // create the counter at 0, so that a query of the metric has a result
	s := &session.BucketMetrics{
		QuerySeconds:  b.histogram("proxy_query_duration_seconds", "", queryBounds),
		ServerPackets: b.counter("proxy_tds_packets_total", `,direction="server",type="reply"`),
		Cancels:       cancels("client"), Abandoned: cancels("proxy"),
		Replays: b.counter("proxy_settings_replays_total", ""), Resets: b.counter("proxy_backend_resets_total", ""),
		EmptyCommits: b.counter("proxy_empty_commits_total", ""),
		RoundTrips:   roundtrip.NewCounters(roundTrips),
		Failing:      b.counter("proxy_backends_failing_total", ""),
		Errors: func(kind string) session.Counter {
			return lazy.get("proxy_connection_errors_total", fmt.Sprintf(",error_type=%q", kind))
		},
	}
	for _, t := range []tds.PacketType{tds.PacketSQLBatch, tds.PacketRPC, tds.PacketTransMgr, tds.PacketBulkLoad, tds.PacketAttention} {
		s.ClientPackets[t] = b.counter("proxy_tds_packets_total", fmt.Sprintf(`,direction="client",type=%q`, t))
	}
	for _, t := range []tds.PacketType{tds.PacketSQLBatch, tds.PacketRPC, tds.PacketTransMgr, tds.PacketBulkLoad} {
		s.Requests[t] = b.counter("proxy_requests_total", fmt.Sprintf(",type=%q", t))
	}
	return s
}

// RegisterPrepared adds the metrics of a bucket's prepared statement store. Calls after the first have
// no effect.
func (b *BucketMetrics) RegisterPrepared(s *prepared.Store) {
	of := func(f func(hits, misses, evicted uint64) uint64) func() float64 {
		return func() float64 { return float64(f(s.Counts())) }
	}
	b.prepared.Do(func() {
		b.set.gaugeOf("proxy_prepared_statements", "", func() float64 { return float64(s.Stats().Statements) })
		b.set.gaugeOf("proxy_prepared_bytes", "", func() float64 { return float64(s.Stats().Bytes) })
		b.set.gaugeOf("proxy_prepared_cache_hits_total", "", of(func(h, _, _ uint64) uint64 { return h }))
		b.set.gaugeOf("proxy_prepared_cache_misses_total", "", of(func(_, m, _ uint64) uint64 { return m }))
		b.set.gaugeOf("proxy_prepared_cache_evictions_total", "", of(func(_, _, e uint64) uint64 { return e }))
	})
}

// UnregisterBucket drops the instruments of a bucket that is no longer served.
func (m *Metrics) UnregisterBucket(id string) {
	m.mu.Lock()
	names := m.names[id]
	delete(m.names, id)
	m.mu.Unlock()
	for _, name := range names {
		m.set.UnregisterMetric(name)
	}
}

// sessionCounts holds the counts of a bucket's sessions.
type sessionCounts struct {
	states, idleHolders          map[string]int
	inTransaction, keepBackends  int
	oldestTransaction, oldestPin time.Duration
}

// writeSessions counts the sessions by state at scrape time, so that sessions need not maintain the
// counts.
func writeSessions(w io.Writer, n *status.Node) {
	all := map[string]*sessionCounts{}
	buckets := n.Buckets()
	for _, b := range buckets {
		// Start unread_result at 0, so that a query of the metric has a result.
		all[b.ID] = &sessionCounts{states: map[string]int{}, idleHolders: map[string]int{"unread_result": 0}}
	}
	n.Sessions.Census(func(s session.Standing) {
		c := all[s.Tenant.Bucket]
		if c == nil {
			return
		}
		c.states[s.State]++
		if s.IdleHold != "" {
			c.idleHolders[s.IdleHold]++
		}
		if s.KeepsBackend {
			c.keepBackends++
		}
		if s.InTransaction > 0 {
			c.inTransaction++
		}
		c.oldestTransaction = max(c.oldestTransaction, s.InTransaction)
		c.oldestPin = max(c.oldestPin, s.Pinned)
	})
	for _, b := range buckets {
		c := all[b.ID]
		for _, state := range session.States() {
			fmt.Fprintf(w, "proxy_sessions{bucket_id=%q,state=%q} %d\n", b.ID, state, c.states[state])
		}
		for _, reason := range slices.Sorted(maps.Keys(c.idleHolders)) {
			fmt.Fprintf(w, "proxy_idle_holders{bucket_id=%q,reason=%q} %d\n", b.ID, reason, c.idleHolders[reason])
		}
		fmt.Fprintf(w, "proxy_connections_held{bucket_id=%q} %d\n", b.ID, c.keepBackends+editsAndPins(b))
		fmt.Fprintf(w, "proxy_transactions_open{bucket_id=%q} %d\n", b.ID, c.inTransaction)
		fmt.Fprintf(w, "proxy_transaction_oldest_seconds{bucket_id=%q} %v\n", b.ID, c.oldestTransaction.Seconds())
		fmt.Fprintf(w, "proxy_pin_oldest_seconds{bucket_id=%q} %v\n", b.ID, c.oldestPin.Seconds())
	}
}
