// Package outcomes records how a bucket's recent requests have ended, and decides whether they amount
// to an outage. It reads no clock.
package outcomes

import (
	"regexp"
	"time"
)

// The alert SluiceRequestsFailing uses the same values as minFailures and minClients.
const (
	minFailures = 10
	minClients  = 3

	// MinClientTimeout is how long a client must have waited for its cancel to count as a timeout. The
	// shortest command timeout of most drivers is a second.
	MinClientTimeout = 500 * time.Millisecond
	// Overdue is the age from which a running request without a response can count as failed.
	Overdue = 30 * time.Second
)

// Counts are a bucket's outcomes in a recent period, on one node or on several.
type Counts struct {
	Completed  int64 // requests that the server has answered, even with an error
	TimedOut   int64 // requests and logins that have timed out or were abandoned
	Queued     int64 // the part of TimedOut that had not got a server connection
	Unanswered int64 // requests without a response for Overdue, if Window.Worst counts them as failed
	Clients    int64 // distinct clients in TimedOut and Unanswered; each node counts at most minClients
}

// Plus returns the sum of two counts.
func (c Counts) Plus(o Counts) Counts {
	return Counts{c.Completed + o.Completed, c.TimedOut + o.TimedOut, c.Queued + o.Queued, c.Unanswered + o.Unanswered, c.Clients + o.Clients}
}

// Failed returns the number of requests that have timed out or are overdue.
func (c Counts) Failed() int64 { return c.TimedOut + c.Unanswered }

// Failing reports whether most requests fail, and the failures are too many to be caused by one client or job.
func (c Counts) Failing() bool {
	return c.Failed() > c.Completed && c.Failed() >= minFailures && c.Clients >= minClients
}

var waitsToReceive = regexp.MustCompile(`(?i)\bWAITFOR\s*\(\s*(RECEIVE|GET\s+CONVERSATION)\b`)

// IsListener reports whether a statement waits for a Service Broker message, and so expects no prompt response.
func IsListener(statement string) bool { return waitsToReceive.MatchString(statement) }
