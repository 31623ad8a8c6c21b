package telemetry

import (
	"fmt"
	"sync"
	"time"
	"unicode"

	"github.com/VictoriaMetrics/metrics"

	"sluice.internal/sluice.git/actors/session"
)

// ObservedRequests returns the counter of an application's requests in observe mode.
func (b *BucketMetrics) ObservedRequests(app string) session.Counter {
	return b.counters.get("proxy_observed_requests_total", fmt.Sprintf(",app=%q", b.apps.label(app)))
}

// ObservedPins returns the counter of an application's would-be pins in observe mode.
func (b *BucketMetrics) ObservedPins(app, reason string) session.Counter {
	return b.counters.get("proxy_observed_pins_total", fmt.Sprintf(",app=%q,pin_reason=%q", b.apps.label(app), reason))
}

// counterCache makes each counter once, and registers its name once.
type counterCache struct {
	set bucketSet

	mu     sync.Mutex
	byName map[string]*metrics.Counter
}

func (c *counterCache) get(name, labels string) *metrics.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := name + labels
	m := c.byName[k]
	if m == nil {
		m = c.set.counter(name, labels)
		c.byName[k] = m
	}
	return m
}

// appNames tracks the application names that are in use as metric labels. Clients can send any name,
// so only the first maxApps names get their own label. The rest share the label "other".
type appNames struct {
	mu    sync.Mutex
	known map[string]bool
}

const (
	maxApps    = 100
	maxAppName = 64 // characters
)

// printableApp returns an application name in a form that can be a label.
func printableApp(app string) string {
	r := []rune(app)
	r = r[:min(len(r), maxAppName)]
	for i := range r {
		if !unicode.IsPrint(r[i]) {
			r[i] = '?'
		}
	}
	return string(r)
}

func (a *appNames) label(app string) string {
	app = printableApp(app)
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.known[app] {
		if len(a.known) >= maxApps {
			return "other"
		}
		a.known[app] = true
	}
	return app
}

// pinMetrics counts the pinned sessions of a bucket, by reason.
type pinMetrics struct {
	set bucketSet

	mu       sync.Mutex
	byReason map[string]pinMetric
}

type pinMetric struct {
	active   *metrics.Gauge
	duration *metrics.PrometheusHistogram
}

func (p *pinMetrics) forReason(reason string) pinMetric {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok := p.byReason[reason]
	if !ok {
		label := fmt.Sprintf(",pin_reason=%q", reason)
		m.active = p.set.gaugeOf("proxy_connections_pinned", label, nil)
		m.duration = p.set.histogram("proxy_pinning_duration_seconds", label, pinBounds)
		p.byReason[reason] = m
	}
	return m
}

// Pinned implements session.PinMetrics.
func (p *pinMetrics) Pinned(reason string) { p.forReason(reason).active.Inc() }

// Unpinned implements session.PinMetrics.
func (p *pinMetrics) Unpinned(reason string, after time.Duration) {
	m := p.forReason(reason)
	m.active.Dec()
	m.duration.Update(after.Seconds())
}
