package inspect

import "time"

const (
	// SlowQuery is the duration from which the inspection query can limit a busy pool.
	SlowQuery = 100 * time.Millisecond
	// limitingRounds is how many rounds must have delayed clients before the query is named as the cause.
	limitingRounds = 2
	// bottleneckMemory is how long a round counts, beyond the time by which the next one should have ended.
	bottleneckMemory = 10 * time.Second
)

// Interval returns the shortest time from one query of the given duration to the next. Each connection can serve one
// inspected transaction in that time.
func Interval(took time.Duration) time.Duration { return (1 + pauseFactor) * took }

// bottleneck detects that the query's duration limits the pool: slow rounds keep freeing connections for which others
// wait. A pool that is full of open edits does not count, because a faster query would free none of them.
type bottleneck struct {
	rounds int
	took   time.Duration
	until  time.Time
}

// record notes a round that has found an empty transaction. It may be called for each of them.
func (b *bottleneck) record(now time.Time, took time.Duration, othersWait bool) {
	until := now.Add(Interval(took) + bottleneckMemory)
	if took < SlowQuery || !othersWait || until.Equal(b.until) {
		return
	}
	if !now.Before(b.until) {
		b.rounds = 0
	}
	*b = bottleneck{rounds: b.rounds + 1, took: took, until: until}
}

// duration returns the query's duration if it limits the pool, and otherwise 0.
func (b *bottleneck) duration(now time.Time) time.Duration {
	if b.rounds < limitingRounds || !now.Before(b.until) {
		return 0
	}
	return b.took
}
