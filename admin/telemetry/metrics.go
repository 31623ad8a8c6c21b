// Package telemetry has a node's metrics for Prometheus and its log.
// A metric has its name and help in reference.go, and its value in metrics.go or bucket.go.
package telemetry

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/stats/tenantstats"
)

// Metrics holds every instrument of a node in one set; the reference explains
// what each means.
type Metrics struct {
	// MaxClients is a copy of proxy.max_client_connections, so that a scrape need not wait for a reload's lock.
	MaxClients atomic.Int64

	Sessions *session.Metrics
	Accepted *metrics.Counter // accepted client connections

	set      *metrics.Set
	previous []*previousSamples // one for each process that was older than this one
	reloads  struct {
		applied, refused *metrics.Counter
		at               atomic.Int64 // time of the last successful reload, in Unix seconds
	}

	mu    sync.Mutex
	names map[string][]string // metric names by bucket, to unregister when the bucket is removed
}

// Histogram bounds in seconds: steps of 1, 2.5 and 5 where quantiles matter, and wider ones above.
var (
	waitBounds  = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 20, 30, 60}
	queryBounds = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}
	loginBounds = []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15}
	redisBounds = []float64{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1}
	pinBounds   = []float64{0.001, 0.01, 0.1, 1, 10, 60, 600, 3600, 86400}
)

// NewMetrics returns the instruments of one node.
func NewMetrics() *Metrics {
	m := &Metrics{set: metrics.NewSet(), names: map[string][]string{}}
	m.Accepted = m.set.NewCounter("proxy_clients_accepted_total")
	m.reloads.applied = m.set.NewCounter(`proxy_config_reloads_total{result="applied"}`)
	m.reloads.refused = m.set.NewCounter(`proxy_config_reloads_total{result="refused"}`)
	m.reloads.at.Store(time.Now().Unix())
	m.Sessions = &session.Metrics{
		LoginSeconds: m.set.NewPrometheusHistogramExt("proxy_login_seconds", loginBounds),
		Dropped: func(reason string) session.Counter {
			return m.set.GetOrCreateCounter(fmt.Sprintf("proxy_clients_dropped_total{reason=%q}", reason))
		},
		MARS:    m.set.NewCounter("proxy_clients_mars_total"),
		Tenants: tenantstats.NewTable(),
	}
	for _, reason := range []string{"login_timeout", "hung_up", "protocol", "tls", "encryption", "forced_encryption", "strict_disabled", "network", "no_route", "max_client_connections", "out_of_files"} {
		m.Sessions.Dropped(reason) // create the counter at 0, so that the first event shows as an increase
	}
	return m
}

// CountReload counts a reload of the configuration; err is why it was refused.
func (m *Metrics) CountReload(err error) {
	if err != nil {
		m.reloads.refused.Inc()
		return
	}
	m.reloads.applied.Inc()
	m.reloads.at.Store(time.Now().Unix())
}

// CountRedisCall counts a call to Redis.
func (m *Metrics) CountRedisCall(operation, result string, took time.Duration) {
	m.set.GetOrCreateCounter(fmt.Sprintf("proxy_redis_operations_total{operation=%q,status=%q}", operation, result)).Inc()
	m.set.GetOrCreatePrometheusHistogramExt(fmt.Sprintf("proxy_redis_seconds{operation=%q}", operation), redisBounds).Update(took.Seconds())
}

// Watch adds the metrics that are read from the node at scrape time.
func (m *Metrics) Watch(n *status.Node) {
	gauge := func(name string, f func() float64) { m.set.NewGauge(name, f) }
	gauge("proxy_clients_connected", func() float64 { return float64(m.Sessions.Clients.Load()) })
	gauge("proxy_clients_max", func() float64 { return float64(m.MaxClients.Load()) })
	gauge("proxy_unread_result_bytes", func() float64 { return float64(max(n.Sessions.MARS.Used()-n.Sessions.BufferedRequestBytes(), 0)) })
	gauge("proxy_buffered_request_bytes", func() float64 { return float64(n.Sessions.BufferedRequestBytes()) })
	gauge("proxy_uptime_seconds", func() float64 { return time.Since(n.Started).Seconds() })
	gauge(fmt.Sprintf("proxy_build_info{version=%q,instance_id=%q}", n.Version, n.Name()), func() float64 { return 1 })
	gauge("proxy_node_draining", func() float64 { return bit(n.Condition() == status.Draining) })
	gauge("proxy_pauses", func() float64 { return float64(len(n.Pauses.List())) })
	gauge("proxy_moves_recorded", func() float64 { return float64(n.Pauses.Health().Recorded) })
	gauge("proxy_moves_held", func() float64 { return float64(n.Pauses.Health().Held) })
	gauge("proxy_node_ready", func() float64 { return bit(n.Unready() == "") })
	gauge("proxy_config_last_reload_successful", func() float64 { return bit(!n.ReloadRefused.Load()) })
	gauge("proxy_config_last_reload_success_timestamp_seconds", func() float64 { return float64(m.reloads.at.Load()) })
	for i := range n.Findings {
		gauge(fmt.Sprintf("proxy_audit_findings_total{kind=%q}", status.Finding(i)), func() float64 { return float64(n.Findings[i].Load()) })
	}
	m.watchTLS(n.Sessions.TLS())
	m.set.RegisterMetricsWriter(func(w io.Writer) {
		if at := n.FirstCertificateExpiry(); !at.IsZero() {
			fmt.Fprintf(w, "proxy_tls_certificate_expiry_timestamp_seconds %d\n", at.Unix())
		}
		if r := n.Revocations(); r != nil && !r.Till().IsZero() {
			fmt.Fprintf(w, "proxy_tls_client_crl_expiry_timestamp_seconds %d\n", r.Till().Unix())
		}
	})
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeDirectory(w, n.Routing.Table()) })
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeDifferences(w, n.Agreement.PersistentDifferences()) })
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeSymptoms(w, n.Symptoms()) })
	m.set.RegisterMetricsWriter(n.Fleet.WriteMetrics)
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeSessions(w, n) })
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeHolders(w, n) })
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeSavedTables(w, n) })
	m.set.RegisterMetricsWriter(func(w io.Writer) { writeActors(w, n) })
}

func bit(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// watchTLS adds the metrics for client TLS.
func (m *Metrics) watchTLS(c *tls.Config) {
	if c == nil {
		return
	}
	failures := m.set.NewCounter("proxy_tls_handshake_failures_total")
	m.Sessions.Handshakes = func(version string) session.Counter {
		if version == "" {
			return failures
		}
		return m.set.GetOrCreateCounter(fmt.Sprintf("proxy_tls_handshakes_total{version=%q}", version))
	}
}

// writeActors writes sums over the actors of each kind.
func writeActors(w io.Writer, n *status.Node) {
	for _, k := range n.Sessions.System.Totals() {
		fmt.Fprintf(w, "proxy_actors{kind=%q} %d\n", k.Kind, k.Count)
		fmt.Fprintf(w, "proxy_actor_messages_total{kind=%q} %d\n", k.Kind, k.Handled)
		fmt.Fprintf(w, "proxy_actor_mailbox_dropped_total{kind=%q} %d\n", k.Kind, k.Rejected)
		fmt.Fprintf(w, "proxy_actor_restarts_total{kind=%q} %d\n", k.Kind, k.Restarts)
	}
	governors := 0
	for _, b := range n.Buckets() {
		governors += b.Governor.Queued()
	}
	fmt.Fprintf(w, "proxy_actor_mailbox_depth{kind=\"bucket\"} %d\n", governors)
}

// Write writes all metrics in the format of Prometheus.
func (m *Metrics) Write(w io.Writer) {
	var b bytes.Buffer
	m.set.WritePrometheus(&b)
	samples := b.Bytes()
	for _, p := range m.previous {
		samples = p.addTo(samples)
	}
	all := bytes.NewBuffer(samples)
	metrics.WriteProcessMetrics(all)
	metrics.WriteFDMetrics(all)
	expose(w, all.Bytes())
}
