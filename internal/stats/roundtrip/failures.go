package roundtrip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/loglimit"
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
)

type kind struct {
	purpose  Purpose
	number   int32 // the server's error number
	cause    string
	expected bool
}

// Failures counts and logs the failed requests of one bucket. A nil value does neither.
type Failures struct {
	log        *slog.Logger
	count      func(Purpose)
	logLimiter loglimit.Limiter[kind]
}

// NewFailures returns Failures that call the count function for each failure.
func NewFailures(log *slog.Logger, count func(Purpose)) *Failures {
	return &Failures{log: log, count: count}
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
	fs.log.Log(context.Background(), level, text, append(fields, "err", f.Describe(), "suppressed", suppressed)...)
}

// admit reports whether to log a failure, and how many of its kind were not logged before it.
func (fs *Failures) admit(f Failure, now time.Time) (suppressed int, ok bool) {
	k := kind{purpose: f.Purpose, cause: f.Cause, expected: f.Expected}
	if e, byServer := errors.AsType[*tds.ServerError](f.Err); byServer {
		k.number = e.Number
	}
	interval := window
	if f.Expected {
		interval = expectedWindow
	}
	return fs.logLimiter.AllowEach(k, f.Database, maxDatabases, interval, now)
}

// quotingErrors are the server errors whose message quotes a value: failed
// conversions, overflows, truncations and session context keys.
var quotingErrors = []int32{220, 232, 244, 245, 248, 2628, 15664, 15665, 15666}

// syntaxClass is the severity of syntax errors, which quote a part of the batch.
const syntaxClass = 15

// Describe returns the error, without the server's text if that may quote a client's statement or value.
func (f Failure) Describe() string {
	e, byServer := errors.AsType[*tds.ServerError](f.Err)
	if byServer && f.Purpose != Catalog && (f.Purpose == Prepare || e.Class == syntaxClass || slices.Contains(quotingErrors, e.Number)) {
		return fmt.Sprintf("SQL Server error %d, state %d, class %d (the text is omitted, because it may contain client data)", e.Number, e.State, e.Class)
	}
	return f.Err.Error()
}
