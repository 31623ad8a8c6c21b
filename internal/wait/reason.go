// Package wait describes why a request or a login waits. The console, traces, errors, advice and
// docs/reference/waits.md all take their descriptions from its table.
package wait

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"sluice.internal/sluice.git/internal/refusal"
)

//go:generate go test -count=1 -run ^TestPageIsCurrent$ . -update

// Reason is the stable name of a reason to wait, which nodes send to each other. It is empty if there
// is no wait. A name that only a newer node knows has an empty Description.
type Reason string

// Description is a row of the table. Operators match on released texts, so those must not change.
type Description struct {
	Reason Reason
	// Text is constant, without numbers or names. Traces use it, because it needs no formatting.
	Text string
	// Format, if set, is the format string with numbers or names, for the console and errors.
	Format string
	Limit  string        // how long the wait may last, in Markdown
	Error  refusal.Cause // the error when the limit is reached; 0: the server's own error
	Remedy string        // what an operator can do
	// ClientRemedy, if set, replaces the usual advice at the end of the client's error message.
	ClientRemedy string
}

// Describe returns the reason's row of the table.
func (r Reason) Describe() Description { return table[r.Compact()] }

// Text returns Description.Text.
func (r Reason) Text() string { return r.Describe().Text }

// Compact is a Reason in one byte, for state that every client has. It is valid only in this process.
type Compact uint8

// Compact returns the short form of r, which is 0 for an empty or unknown reason.
func (r Reason) Compact() Compact {
	for i := range table {
		if table[i].Reason == r {
			return Compact(i)
		}
	}
	return 0
}

// Reason is the inverse of Reason.Compact.
func (c Compact) Reason() Reason { return table[c].Reason }

// Explanation is a reason with its formatted text. The zero value means no wait.
type Explanation struct {
	Reason Reason
	Text   string
}

// Explain fills in the reason's Format. A reason without one has its Text.
func (r Reason) Explain(values ...any) Explanation {
	d := r.Describe()
	if d.Format == "" {
		return Explanation{r, d.Text}
	}
	return Explanation{r, fmt.Sprintf(d.Format, values...)}
}

// Refusal returns the error of a wait that has reached its limit.
func (e Explanation) Refusal(waited time.Duration) *refusal.Error {
	d := e.Reason.Describe()
	return &refusal.Error{Cause: cmp.Or(d.Error, refusal.QueueTimeout), Detail: e.Text, Remedy: d.ClientRemedy, Waited: waited}
}

// PoolIsBusy reports whether the wait is only due to other clients' use of the connections.
func (r Reason) PoolIsBusy() bool { return r == PoolFull || r == NodeFull || r == Reserve }

// Total returns err with Waited set to the whole wait of its request or login, since each stage, such as
// admission or the bucket's queue, knows only its own wait. waitedEarlier means that the request has also
// waited in an earlier stage. An error without any wait is unchanged, and so is an error from the server.
func Total(err error, sinceArrival time.Duration, waitedEarlier bool) error {
	e, ok := errors.AsType[*refusal.Error](err)
	if !ok || e.Waited == 0 && !waitedEarlier || e.Waited >= sinceArrival {
		return err
	}
	total := *e // several requests may share e
	total.Waited = sinceArrival
	return &total
}
