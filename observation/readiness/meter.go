package readiness

import (
	"sync"
	"time"
)

// Use is the measured demand for a bucket's connections in transaction pooling; see Demand.
type Use struct {
	Since    time.Time `json:"since,omitzero"` // zero: nothing was measured
	Requests int64     `json:"requests"`
	// Peak is the highest sustained demand.
	Peak      int       `json:"peak"`
	PeakAt    time.Time `json:"peak_at,omitzero"`
	PeakParts Demand    `json:"peak_parts"`
	// BusiestAverage is the highest 10-second average of the connections in use. It omits waiting requests, which do
	// no work.
	BusiestAverage int `json:"busiest_average"`
	// Burst is the highest demand of any sample.
	Burst int `json:"burst"`
	// Released and Inspected count idle transactions.
	Released  int64 `json:"released_transactions"`
	Inspected int64 `json:"inspected_transactions"`
	// P99 is the demand that was not exceeded while 99% of the requests ran.
	P99 int `json:"p99"`
	// Keys is the peak number of kinds of open connection that cannot replace each other. With fewer connections,
	// requests need server logins. SharedKeys is what Keys would be with pool.share_databases.
	Keys       int `json:"pool_keys"`
	SharedKeys int `json:"shared_pool_keys"`
	// CompetingKeys is the peak number of kinds that would take turns on the free connections of a full pool.
	CompetingKeys int `json:"-"`
	// Logins is the number of server logins, and LoginRate their mean number per second.
	Logins    int64   `json:"logins"`
	LoginRate float64 `json:"logins_per_second"`
	// HostLogins is the part of Logins that replaced a connection of the same login on another host.
	HostLogins int64 `json:"host_name_logins,omitempty"`
}

// Sample is a bucket's state at one time.
type Sample struct {
	At                  time.Time
	Demand              Demand
	Waiting             int // the part of Demand.Running that has no connection
	Keys, SharedKeys    int
	ActiveKeys          int    // the kinds in regular use, with or without a connection
	Requests            uint64 // cumulative number of requests
	Logins              int64  // cumulative number of server logins
	HostLogins          int64  // likewise for Use.HostLogins
	Released, Inspected int64  // cumulative numbers of transactions
}

// Add merges another node's measurement. Peaks are added, as in Snapshot.Add. Since becomes the
// start of the period that both cover.
func (u *Use) Add(o Use) {
	if o.Since.After(u.Since) {
		u.Since = o.Since
	}
	if o.Peak > u.Peak {
		u.PeakAt = o.PeakAt
	}
	u.Requests += o.Requests
	u.Peak += o.Peak
	u.PeakParts = u.PeakParts.plus(o.PeakParts)
	u.BusiestAverage += o.BusiestAverage
	u.Burst += max(o.Burst, o.Peak)
	u.Released += o.Released
	u.Inspected += o.Inspected
	u.P99 += o.P99
	u.Keys += o.Keys
	u.SharedKeys += o.SharedKeys
	u.Logins += o.Logins
	u.HostLogins += o.HostLogins
	u.LoginRate += o.LoginRate
}

// Meter derives a Use from periodic samples, so that it adds no work to requests. The zero value
// is ready for concurrent use.
type Meter struct {
	mu          sync.Mutex
	use         Use // the measurement so far, without P99, the peak and the average
	levels      demandHistogram
	filter      needFilter
	average     movingAverage
	first, last Sample
}

// Record adds a sample.
func (m *Meter) Record(s Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.use.Since.IsZero() {
		m.use.Since = s.At
		m.first = s
		m.last = s
	}
	m.use.Logins = max(m.use.Logins, s.Logins-m.first.Logins)
	m.use.HostLogins = max(m.use.HostLogins, s.HostLogins-m.first.HostLogins)
	m.use.LoginRate = float64(m.use.Logins) / max(s.At.Sub(m.use.Since), time.Second).Seconds()
	m.use.Released += max(s.Released-m.last.Released, 0)
	m.use.Inspected += max(s.Inspected-m.last.Inspected, 0)
	n := int64(s.Requests - m.last.Requests)
	m.last = s
	if n > 0 {
		s.Demand.Running = max(s.Demand.Running, 1) // the requests ran between two samples, and needed a connection
		m.use.Requests += n
		addToBin(&m.levels, s.Demand.Total(), n)
	}
	m.filter.add(level{s.Demand, s.At})
	m.average.add(s.At.Sub(m.use.Since), s.Demand.Total()-s.Waiting)
	m.use.Burst = max(m.use.Burst, s.Demand.Total())
	m.use.Keys, m.use.SharedKeys = max(m.use.Keys, s.Keys), max(m.use.SharedKeys, s.SharedKeys)
	m.use.CompetingKeys = max(m.use.CompetingKeys, s.ActiveKeys, s.Keys-s.Demand.Edits-s.Demand.Pins)
}

// Reset discards the measurement. The next sample begins a new one.
func (m *Meter) Reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.use = Use{}
	m.levels = nil
	m.filter = needFilter{}
	m.average = movingAverage{}
}

// Use returns the current measurement.
func (m *Meter) Use() Use {
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.use
	u.P99 = m.levels.p99(u.Requests)
	u.BusiestAverage = m.average.busiest()
	if need := m.filter.need(); need.Total() > 0 {
		u.PeakAt = need.at
		u.PeakParts = need.Demand
	} else if u.Requests > 0 { // they were too rare to be sustained
		u.PeakAt = u.Since
		u.PeakParts.Running = 1
	}
	u.Peak = u.PeakParts.Total()
	return u
}

// demandHistogram counts requests by how many connections were needed when they ran. Its length is bounded
// by the number of connected clients.
type demandHistogram []int64

// addToBin adds n to a bin of a histogram, which grows as needed.
func addToBin[H ~[]int64](h *H, bin int, n int64) {
	for len(*h) <= bin {
		*h = append(*h, 0)
	}
	(*h)[bin] += n
}

// p99 returns the lowest level that covers 99% of all requests.
func (l demandHistogram) p99(all int64) (level int) {
	for served := int64(0); level < len(l); level++ {
		if served += l[level]; 100*served >= 99*all {
			break
		}
	}
	return level
}
