package loglimit

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// MaxKeys bounds the keys of a Limiter. Further keys share the limit of the zero key.
const MaxKeys = 256

// Limiter rate-limits log messages by key. It is for callers that need a stricter limit than Handler's,
// or that must avoid the cost of building a message. The zero value is ready for use.
type Limiter[K comparable] struct {
	mu   sync.Mutex
	keys map[K]*period
}

// period is one key's current interval. It begins with the first log line after the previous interval.
type period struct {
	until    time.Time
	subjects []string // of the lines that were written
	omitted  int      // lines since the last one that was written
}

// Allow permits one line per key and interval. It returns how many were omitted before this one.
func (l *Limiter[K]) Allow(key K, interval time.Duration, now time.Time) (omitted int, ok bool) {
	return l.AllowEach(key, "", 1, interval, now)
}

// AllowEach is like Allow, but permits one line per subject, such as a database, for up to maxSubjects
// subjects per key and interval.
func (l *Limiter[K]) AllowEach(key K, subject string, maxSubjects int, interval time.Duration, now time.Time) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.periodOf(key, now)
	if !now.Before(p.until) {
		p.until = now.Add(interval)
		p.subjects = p.subjects[:0]
	}
	if len(p.subjects) >= maxSubjects || slices.Contains(p.subjects, subject) {
		p.omitted++
		return 0, false
	}
	p.subjects = append(p.subjects, subject)
	omitted = p.omitted
	p.omitted = 0
	return omitted, true
}

// Len returns the number of keys.
func (l *Limiter[K]) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.keys)
}

func (l *Limiter[K]) periodOf(key K, now time.Time) *period {
	if l.keys == nil {
		l.keys = map[K]*period{}
	}
	if l.keys[key] == nil && len(l.keys) >= MaxKeys {
		maps.DeleteFunc(l.keys, func(_ K, p *period) bool { return !now.Before(p.until) })
		if len(l.keys) >= MaxKeys {
			var shared K
			key = shared
		}
	}
	if l.keys[key] == nil {
		l.keys[key] = new(period)
	}
	return l.keys[key]
}
