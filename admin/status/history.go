package status

import (
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/observation/workload"
)

// History holds the time series of the last minutes, oldest first, for charts. InUse, Open, Waiting and LongestWait have
// the peak of each period, followed by the current value.
type History struct {
	EveryMS  int64     `json:"every_ms"`
	InUse    []float64 `json:"in_use"`
	Open     []float64 `json:"open"`
	Waiting  []float64 `json:"waiting"`
	Clients  []float64 `json:"clients"`
	Requests []float64 `json:"requests_s"`
	Errors   []float64 `json:"errors_s"`
	Served   []float64 `json:"served_ms"` // average duration of a request
	Waited   []float64 `json:"waited_ms"`
	// LongestWait is in milliseconds. Waited covers only waits that have ended, so it is 0 during a stall.
	LongestWait []int64 `json:"-"`
}

// Levels are the figures of a bucket or node that can peak between two records.
type Levels struct {
	InUse, Open, Waiting int64
	LongestWait          time.Duration
}

// Add adds the levels of another bucket.
func (l *Levels) Add(o Levels) {
	*l = Levels{l.InUse + o.InUse, l.Open + o.Open, l.Waiting + o.Waiting, max(l.LongestWait, o.LongestWait)}
}

// NotePeaks raises the latest record to the node's current levels. The chart of the day has the same samples.
func (n *Node) NotePeaks(l Levels) {
	h := &n.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.records) > 0 {
		r := &h.records[len(h.records)-1]
		r.InUse, r.Open = max(r.InUse, l.InUse), max(r.Open, l.Open)
		r.Waiting, r.LongestWait = max(r.Waiting, l.Waiting), max(r.LongestWait, l.LongestWait)
	}
}

const (
	sampleInterval    = 5 * time.Second
	maxRecords        = 10 * time.Minute / sampleInterval
	rateWindowRecords = time.Minute / sampleInterval
)

// record is one sample of the node's state. Its counters are cumulative since startup.
type record struct {
	at time.Time
	Levels
	clients          int64
	requests, errors uint64
	served, waited   time.Duration
	byBucket         map[string]requestCounts
	hostLogins       map[string]int64 // each bucket's Gauges.HostEvictions, unless it is 0
}

// requestCounts counts a bucket's requests, and the slow ones among them.
type requestCounts struct{ all, slow uint64 }

func countsOf(t *workload.Traffic) requestCounts {
	slow := t.Slow.Load() // load this first, so that it cannot exceed the total
	return requestCounts{t.Requests.Load(), slow}
}

// history keeps the last records.
type history struct {
	mu      sync.Mutex
	records []record
}

// Record samples the node's state into its history until ctx ends.
func (n *Node) Record(ctx context.Context) {
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	for {
		r := n.takeSample()
		h := &n.history
		h.mu.Lock()
		h.records = append(h.records, r)
		if len(h.records) > int(maxRecords) {
			h.records = append(h.records[:0], h.records[1:]...)
		}
		h.mu.Unlock()
		if !sleep.Until(ctx, tick.C) {
			return
		}
	}
}

func (n *Node) takeSample() record {
	r := record{at: time.Now(), clients: int64(n.Sessions.Connections()), byBucket: map[string]requestCounts{}, hostLogins: map[string]int64{}}
	for _, b := range n.Buckets() {
		g, t := b.Gauges, b.Traffic
		r.Add(Levels{g.InUse(), g.Open.Load(), b.Sessions.Waiting(), b.LongestWait()})
		r.byBucket[b.ID] = countsOf(t)
		if logins := g.HostEvictions.Load(); logins > 0 {
			r.hostLogins[b.ID] = logins
		}
		r.requests, r.errors = r.requests+r.byBucket[b.ID].all, r.errors+t.Errors.Load()
		r.served, r.waited = r.served+time.Duration(t.Served.Load()), r.waited+time.Duration(t.Waited.Load())
	}
	return r
}

// ago returns the record from the given number of records ago, or else the oldest. It is zero if there is none.
func (h *history) ago(records int) record {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.records) == 0 {
		return record{}
	}
	return h.records[max(len(h.records)-records, 0)]
}

// since returns a bucket's requests since the given number of records ago, and the length of that
// period. now holds the bucket's current counts.
func (h *history) since(bucket string, now requestCounts, records int) (requestCounts, time.Duration) {
	then := h.ago(records)
	if then.byBucket == nil {
		return requestCounts{}, 0
	}
	before := then.byBucket[bucket]
	if now.all < before.all || now.slow < before.slow { // the bucket was recreated with the same id
		return requestCounts{}, 0
	}
	return requestCounts{now.all - before.all, now.slow - before.slow}, time.Since(then.at)
}

// rate returns a bucket's requests per second over the last minute. now holds its current counts.
func (h *history) rate(bucket string, now requestCounts) float64 {
	counts, took := h.since(bucket, now, int(rateWindowRecords))
	return perSecond(counts.all, took)
}

func perSecond(n uint64, took time.Duration) float64 {
	return float64(int(10*float64(n)/max(took, time.Second).Seconds()+0.5)) / 10
}

// History returns the time series of the last minutes, up to now.
func (n *Node) History() History {
	now := n.takeSample()
	h := &n.history
	h.mu.Lock()
	all := append(make([]record, 0, len(h.records)+1), h.records...)
	h.mu.Unlock()
	return historyOf(append(all, now))
}

// historyOf computes rates from the counters of consecutive records.
func historyOf(all []record) History {
	h := History{EveryMS: sampleInterval.Milliseconds()}
	for i, r := range all {
		h.InUse, h.Open = append(h.InUse, float64(r.InUse)), append(h.Open, float64(r.Open))
		h.Waiting, h.Clients = append(h.Waiting, float64(r.Waiting)), append(h.Clients, float64(r.clients))
		h.LongestWait = append(h.LongestWait, ms(r.LongestWait))
		var requests, errors uint64
		var served, waited, took time.Duration
		if i > 0 && r.requests >= all[i-1].requests { // the count drops when a bucket is removed
			was := all[i-1]
			requests = r.requests - was.requests
			errors = max(r.errors, was.errors) - was.errors
			took = r.at.Sub(was.at)
			served, waited = max(r.served-was.served, 0), max(r.waited-was.waited, 0)
		}
		h.Requests, h.Errors = append(h.Requests, perSecond(requests, took)), append(h.Errors, perSecond(errors, took))
		h.Served, h.Waited = append(h.Served, mean(served, requests)), append(h.Waited, mean(waited, requests))
	}
	return h
}

func mean(sum time.Duration, of uint64) float64 { return millis(workload.Mean(sum, of)) }
