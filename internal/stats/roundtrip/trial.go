package roundtrip

import (
	"errors"
	"slices"
	"time"

	"sluice.internal/sluice.git/tds"
)

// A trial tests one Kind of request against a server: it sends the request with the node's own
// code, without a running node, and checks the response. Each Sender's package has a Try function
// for this.

// ErrNoTrial means that a sender has no trial for a kind.
var ErrNoTrial = errors.New("this kind of query has no trial")

// NotSent is the reason why a node would never send a kind of request to this server.
type NotSent string

func (e NotSent) Error() string { return string(e) }

// Timings has the longest round trip of each kind that a trial has sent.
type Timings struct {
	longest [kindLimit]time.Duration
	sent    [kindLimit]bool
}

// Add records a round trip that has just ended.
func (t *Timings) Add(k Kind, began time.Time) {
	t.longest[k], t.sent[k] = max(t.longest[k], time.Since(began)), true
}

// Longest returns the longest round trip of a kind. sent is false if there was none.
func (t *Timings) Longest(k Kind) (d time.Duration, sent bool) { return t.longest[k], t.sent[k] }

// transientErrors are temporary although their severity is below 17: locks, scans
// interrupted by a change, databases that are being recovered or are changing roles, and
// Azure's throttling and reconfiguration.
var transientErrors = []int32{
	1222, 1205, 601, 3961, 596, 922, 927, 952, 976, 978, 983, 988,
	10928, 10929, 40197, 40501, 40613, 49918, 49919, 49920,
}

// Transient reports whether a server's error is about its current condition, not about the request.
func Transient(e *tds.ServerError) bool {
	const resources = 17 // errors of this severity or higher are not caused by the request
	return e.Class >= resources || slices.Contains(transientErrors, e.Number)
}
