package loglimit

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// The bound on records. The burst is three times the clients of a node, if nine nodes serve 300,000.
const (
	recordsPerSecond = 1000
	recordBurst      = 100_000
	// reservedRecords is the part of the burst that a Frequent record cannot use.
	reservedRecords = recordBurst / 2
)

// Source says how many records the subject of a record, such as a client, has caused before.
type Source bool

// The values of Source.
const (
	Rare     Source = false
	Frequent Source = true
)

// Record logs a warning of which an operator needs every occurrence. The limit on repeats does not apply, but the
// records of a Handler share a much higher bound. Within a second of a dropped record, a line with the same message has
// their number in the field "dropped".
func Record(l *slog.Logger, from Source, message string, args ...any) {
	if h, limited := l.Handler().(*Handler); !limited || h.records.admit(from, message) {
		Unlimited(l).Warn(message, args...)
	}
}

// records applies the bound, and counts the dropped records.
type records struct {
	log    *slog.Logger
	tokens *rate.Limiter

	mu      sync.Mutex
	dropped map[string]int // by message; nil unless timer runs
	timer   *time.Timer
}

func newRecords(to slog.Handler) *records {
	return &records{log: slog.New(to), tokens: rate.NewLimiter(recordsPerSecond, recordBurst)}
}

func (r *records) admit(from Source, message string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if (from == Rare || r.tokens.Tokens() > reservedRecords) && r.tokens.Allow() {
		return true
	}
	if r.dropped == nil {
		r.dropped = map[string]int{}
		r.timer = time.AfterFunc(time.Second, r.reportDropped)
	}
	r.dropped[message]++
	return false
}

func (r *records) reportDropped() {
	r.mu.Lock()
	dropped := r.dropped
	if dropped != nil {
		r.timer.Stop()
	}
	r.dropped = nil
	r.mu.Unlock()
	for message, n := range dropped {
		r.log.LogAttrs(context.Background(), slog.LevelWarn, message, slog.Int("dropped", n))
	}
}
