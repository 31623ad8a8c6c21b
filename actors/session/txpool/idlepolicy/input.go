package idlepolicy

import (
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

// Reason is why an idle client keeps its backend, or why it releases it.
type Reason string

// The reasons to keep a backend, in order of precedence, followed by the reasons to release it.
const (
	NotKept        Reason = ""
	InTransaction  Reason = "a transaction is open"
	UnreadCode     Reason = "the client has run code that is not read yet"
	Pinned         Reason = "the client is pinned"
	AwaitsNextRead Reason = "the next request may read a value such as @@IDENTITY or @@ERROR"

	Unpinned  Reason = "the last pin has ended"
	HoldEnded Reason = "no request has read a value of the last one"
	Reclaimed Reason = "other clients wait, and the driver resets its connections"

	TablesSaved Reason = "the client's temporary tables are saved"
)

// Cause is the event that starts a review of an idle client.
type Cause uint8

// The causes.
const (
	Timer       Cause = iota // a request has ended, Decision.After has elapsed, or a lookup has progressed
	Request                  // the next request has arrived
	Dependent                // the next request depends on whether a transaction is open
	NeedsOther               // the next request needs another backend
	Pressure                 // other clients wait, and the driver is known to reset its connections
	Upgrade                  // the client is to pass to another process
	Lost                     // the backend has failed
	Observed                 // like Timer, in observe mode
	NeedsTables              // the next request needs saved tables, which cannot be restored in a transaction
)

// Demand is how much the bucket, a pause or a drain needs the client's backend. It does not depend on how many
// connections are free, so a pool works in the same way at every limit.
type Demand uint8

// The levels of demand. Quiet and Draining apply only to a backend that is not released ahead of demand: its client
// may still be busy, or it has the only copy of a value such as @@ERROR.
const (
	Quiet    Demand = iota
	Draining        // a drain waits for the end of the transaction
	Routine         // an idle client releases its backend although nothing waits, so that requests rarely wait for a release
	Awaited         // a request or another node waits for a connection
	Urgent          // even a client that sends requests without a pause should release its backend
)

// Delay is how long a client must be idle before the node asks for @@TRANCOUNT.
type Delay struct {
	InDemand time.Duration
	Quiet    time.Duration
}

// Call says whether a transaction in doubt is open only for calls that have read. A procedure that fills a #table or a
// table variable looks like a write until its code is checked.
type Call uint8

// The states of such a check.
const (
	NoReadingCall Call = iota
	UncheckedCall
	ReadingCall // set by CheckCode
)

// Inspection says whether the node may ask the server if a transaction has written or holds locks. It applies
// when the analysis of the SQL cannot prove that the transaction has only read.
type Inspection uint8

// The states of an inspection. If the server finds the transaction empty, Client.Obstacle is None instead.
const (
	NoInspection Inspection = iota // the server has been asked already, or its answer could not remove the obstacle
	InspectLater                   // the transaction's stored code must be checked first
	InspectNow
)

// LastValue describes an @@ERROR or @@ROWCOUNT that cannot be restored, and is not saved yet.
type LastValue uint8

// The kinds of such values.
const (
	NoLastValue       LastValue = iota
	UnsavedLastValue            // a saved number would serve all reads that the application has made
	ExpectedLastValue           // the application has read such a value where only the server's own will do
)

// Client is the state of a client between two requests.
type Client struct {
	Reason Reason
	Done   Steps // the steps that this review has taken
	Pinned bool
	// Due is the time until the identity hold ends, or until pins must be checked again. For pins, 0
	// means never.
	Due       time.Duration
	LookupDue bool // a catalog query needs the backend, and would not disturb the session
	LastValue LastValue
	Tables    Tables

	// These fields apply in a transaction.
	Obstacle     readonly.Obstacle // includes stored code once CheckCode is done
	Inspection   Inspection
	AwaitsAccess bool // the obstacle is unreadable code, which a later GRANT may make readable
	AwaitsLookup bool // a lookup is pending, although the server could confirm a release without it
	SurvivesLoss bool // the client could continue if its backend failed; set once CheckCode is done
	InDoubt      bool // the transaction may not be open; Obstacle is None if it has otherwise only read
	QueryFailed  bool // a query of the node has failed, and the server has not returned @@TRANCOUNT since
	Aborted      bool // a failed query of the node has ended the transaction
	Continued    bool // the transaction has kept its backend from one request to the next
	Edited       bool // the transaction is known to have written or locked rows
	LastingPin   bool // a pin would outlast the transaction; in TDS 7.1, Pinned can be for the transaction itself
	AskAfter     Delay
	Call         Call          // applies with InDoubt
	Leased       time.Duration // how long the client has had its backend without a break; only Holding reads it
	ReadPauses   ReadPauses

	// InspectionOff means that Inspection only says whether one would be possible.
	InspectionOff bool

	// These fields apply outside a transaction.
	NeedsReadBack bool // a query could remove a pin
	PinsOutdated  bool
	Reclaimable   bool // all pins are for unreadable code, and the server has reported no state
	CanSave       bool // a query can save the values for which the identity hold keeps the backend
}

// MayRelease reports whether demand could lead to the release of the client's transaction.
func (c *Client) MayRelease() bool {
	return c.Obstacle == readonly.None || c.Inspection != NoInspection && !c.InspectionOff
}
