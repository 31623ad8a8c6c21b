package load

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Histograms hold microseconds.
const (
	minMicros         = 1
	maxMicros         = int64(time.Hour / time.Microsecond)
	significantDigits = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(minMicros, maxMicros, significantDigits)
}

// micros returns d in microseconds, clamped to the histograms' range.
func micros(d time.Duration) int64 { return min(max(d.Microseconds(), minMicros), maxMicros) }

// tally counts the operations of one kind.
type tally struct {
	count, errors, wrong int64
	response             *hdrhistogram.Histogram // latency from the scheduled start
	service              *hdrhistogram.Histogram // latency from the actual start
}

// failureCount is a failure with its count and its first and last occurrence.
type failureCount struct {
	Failure
	count       int64
	first, last time.Time
}

// maxFailures limits the distinct failures that are kept. Further ones share one entry.
const maxFailures = 200

// maxWrong bounds the wrong answers whose text is kept.
const maxWrong = 20

// recorder collects the clients' results. Its methods may be called from any
// goroutine.
type recorder struct {
	mu                sync.Mutex
	tallies           map[Kind]*tally
	failures          map[Failure]*failureCount
	wrong             []WrongAnswer
	clients           []int64 // successful operations, by client
	buckets           []int64
	openConns         []int // connections of each bucket
	connectingClients int   // clients that wait for a connection

	currentPoint Point // counts of the tick in progress
	tick         *hdrhistogram.Histogram
}

func newRecorder(clients, buckets int) *recorder {
	return &recorder{
		tallies: map[Kind]*tally{}, failures: map[Failure]*failureCount{}, clients: make([]int64, clients),
		buckets: make([]int64, buckets), openConns: make([]int, buckets),
		currentPoint: Point{Buckets: make([]int64, buckets)}, tick: newHistogram(),
	}
}

func (r *recorder) addConnecting(change int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.connectingClients += change
}

func (r *recorder) addConnected(bucket, change int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openConns[bucket] += change
}

// recordOperation counts an operation that has ended.
func (r *recorder) recordOperation(c *client, kind Kind, due, start, end time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tallies[kind]
	if t == nil {
		t = &tally{response: newHistogram(), service: newHistogram()}
		r.tallies[kind] = t
	}
	if err != nil {
		r.recordFailure(t, kind, end, err)
		return
	}
	t.count++
	response := micros(end.Sub(due))
	// Values are within the bounds of the histogram, so that these calls cannot fail.
	_ = t.response.RecordValue(response)
	_ = t.service.RecordValue(micros(end.Sub(start)))
	if kind == Connect {
		r.currentPoint.Connects++
		return
	}
	_ = r.tick.RecordValue(response)
	r.currentPoint.Operations++
	r.currentPoint.Buckets[c.bucket]++
	r.buckets[c.bucket]++
	r.clients[c.index]++
}

func (r *recorder) recordFailure(t *tally, kind Kind, at time.Time, err error) {
	if errors.Is(err, ErrWrong) {
		t.wrong++
		r.currentPoint.Wrong++
		if len(r.wrong) < maxWrong {
			r.wrong = append(r.wrong, WrongAnswer{At: at, Kind: kind, Text: err.Error()})
		}
		return
	}
	t.errors++
	r.currentPoint.Errors++
	f := classify(err)
	f.Kind = kind
	if r.failures[f] == nil {
		if len(r.failures) >= maxFailures {
			f = Failure{Class: Other, Text: "more kinds of errors than are kept", Kind: kind}
		}
		if r.failures[f] == nil {
			r.failures[f] = &failureCount{Failure: f, first: at}
		}
	}
	r.failures[f].count++
	r.failures[f].last = at
}

// endTick returns the measurements since the previous tick.
func (r *recorder) endTick(at time.Duration) Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.currentPoint
	p.At, p.Connecting, p.Held = at.Seconds(), r.connectingClients, slices.Clone(r.openConns)
	for _, n := range r.openConns {
		p.Clients += n
	}
	if r.tick.TotalCount() > 0 {
		p.P50, p.P99 = millis(r.tick.ValueAtQuantile(50)), millis(r.tick.ValueAtQuantile(99))
	}
	r.tick.Reset()
	r.currentPoint = Point{Buckets: make([]int64, len(r.buckets))}
	return p
}

// failuresByCount returns the failures so far, the most frequent first.
func (r *recorder) failuresByCount() []failureCount {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []failureCount
	for _, c := range r.failures {
		all = append(all, *c)
	}
	slices.SortFunc(all, func(a, b failureCount) int {
		if a.count != b.count {
			return int(b.count - a.count)
		}
		return a.first.Compare(b.first)
	})
	return all
}

// snapshot returns copies of the counts, for the result.
func (r *recorder) snapshot() (tallies map[Kind]*tally, wrong []WrongAnswer, clients, buckets []int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.tallies), slices.Clone(r.wrong), slices.Clone(r.clients), slices.Clone(r.buckets)
}

func millis(us int64) float64 { return float64(us) / 1000 }
