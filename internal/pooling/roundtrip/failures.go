package roundtrip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Failure describes a failure of one of the node's own requests.
type Failure struct {
	Purpose        Purpose
	Database, User string
	Err            error
	// Cause classifies Err; it may be empty.
	Cause string
	// Expected means that the node has a fallback, or needs no result.
	Expected bool
}

const (
	// Within one rate limit window, each kind of failure is logged once per
	// database, for at most maxDatabases databases.
	window         = time.Minute
	expectedWindow = 24 * time.Hour
	maxDatabases   = 3
	// maxKinds is how many kinds of failure get their own log rate limit. Further kinds share one
	// limit per Purpose.
	maxKinds = 256
)

type kind struct {
	purpose  Purpose
	number   int32 // the server's error number
	cause    string
	expected bool
}

// limit is the log rate limit state of one kind of failure.
type limit struct {
	until      time.Time // the end of the window
	databases  []string  // databases logged in this window
	suppressed int       // failures not logged since the last message
}

// Failures counts and logs the failed requests of one bucket. A nil value does neither.
type Failures struct {
	log   *slog.Logger
	count func(Purpose)

	mu     sync.Mutex
	limits map[kind]*limit
}

// NewFailures returns Failures that call the count function for each failure.
func NewFailures(log *slog.Logger, count func(Purpose)) *Failures {
	return &Failures{log: log, count: count, limits: map[kind]*limit{}}
}

// Count counts a failure that the caller logs itself.
func (fs *Failures) Count(p Purpose) {
	if fs != nil {
		fs.count(p)
	}
}

// Report counts a failure, and logs it unless its kind has reached the rate limit.
func (fs *Failures) Report(f Failure) {
	if fs == nil {
		return
	}
	fs.count(f.Purpose)
	suppressed, ok := fs.admit(f, time.Now())
	if !ok {
		return
	}
	level, text := slog.LevelWarn, "internal query failed"
	if f.Expected {
		level, text = slog.LevelInfo, "internal query was refused; no action is needed unless a warning follows"
	}
	fields := []any{"purpose", f.Purpose.String(), "database", f.Database, "user", f.User}
	if f.Cause != "" {
		fields = append(fields, "cause", f.Cause)
	}
	fs.log.Log(context.Background(), level, text, append(fields, "err", f.describe(), "suppressed", suppressed)...)
}

// admit reports whether to log a failure, and how many of its kind were not logged before it.
func (fs *Failures) admit(f Failure, now time.Time) (suppressed int, ok bool) {
	k := kind{purpose: f.Purpose, cause: f.Cause, expected: f.Expected}
	if e, byServer := errors.AsType[*tds.ServerError](f.Err); byServer {
		k.number = e.Number
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	l := fs.limit(k, now)
	if !now.Before(l.until) {
		if l.until, l.databases = now.Add(window), nil; f.Expected {
			l.until = now.Add(expectedWindow)
		}
	}
	if len(l.databases) == maxDatabases || slices.Contains(l.databases, f.Database) {
		l.suppressed++
		return 0, false
	}
	l.databases = append(l.databases, f.Database)
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

func (fs *Failures) limit(k kind, now time.Time) *limit {
	if fs.limits[k] == nil && len(fs.limits) >= maxKinds {
		maps.DeleteFunc(fs.limits, func(_ kind, l *limit) bool { return !now.Before(l.until) })
		if len(fs.limits) >= maxKinds {
			k = kind{purpose: k.purpose}
		}
	}
	if fs.limits[k] == nil {
		fs.limits[k] = new(limit)
	}
	return fs.limits[k]
}

// quotingErrors are the server errors whose message quotes a value: failed
// conversions, overflows, truncations and session context keys.
var quotingErrors = []int32{220, 232, 244, 245, 248, 2628, 15664, 15665, 15666}

// syntaxClass is the severity of syntax errors, which quote a part of the batch.
const syntaxClass = 15

// describe returns the error, without the server's text if that may quote a client's statement or value.
func (f Failure) describe() string {
	e, byServer := errors.AsType[*tds.ServerError](f.Err)
	if byServer && f.Purpose != Catalog && (f.Purpose == Prepare || e.Class == syntaxClass || slices.Contains(quotingErrors, e.Number)) {
		return fmt.Sprintf("SQL Server error %d, state %d, class %d (the text is omitted, because it may contain client data)", e.Number, e.State, e.Class)
	}
	return f.Err.Error()
}
