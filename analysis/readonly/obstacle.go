// Package readonly lists the reasons why an idle transaction cannot be released.
//
// At READ COMMITTED and READ UNCOMMITTED, a plain read keeps no lock or snapshot after its
// statement. A transaction that has run only such reads can therefore be ended on the server and
// begun again later, without a difference to its client. The analyzer, the cache of stored code and
// the session each report an Obstacle for whatever they cannot show to be such a read.
package readonly

// Obstacle is a reason why an idle transaction must keep its connection.
type Obstacle uint8

// The obstacles that analysis finds, followed by those that the session finds.
const (
	None Obstacle = iota

	Writes
	LockHint
	OtherStatement
	Remote
	SessionID
	TransactionID
	Nested
	ControlsTransaction // a text has BEGIN TRANSACTION, COMMIT or ROLLBACK, which may not have run
	Isolation
	UnreadableCode
	DynamicSQL     // SQL that is built at run time, which no permission makes readable
	CodeNotYetRead // the only obstacle from analysis that can disappear while the transaction is open
	CodeUnconfirmed

	NotIdleLongEnough
	NotDeferred
	Failed
	Pinned
	SilencedState
	UnrestorableValue
	Server
	Disabled
	NotAnalyzed   // replaces an inspectable obstacle, because the analysis may have missed a final one
	MentionsState // replaces an inspectable obstacle; see MentionsSessionState
	obstacleCount
)

const nestedExplanation = "it is nested or has a savepoint"

var explanations = [obstacleCount]string{
	None:                "it has only read",
	Writes:              "it may have written",
	LockHint:            "it may hold a lock from a hint",
	OtherStatement:      "it has run a statement that is not a plain read",
	Remote:              "it may have used a linked server",
	SessionID:           "it has read @@SPID",
	TransactionID:       "it has read its transaction ID",
	Nested:              nestedExplanation,
	ControlsTransaction: nestedExplanation,
	Isolation:           "its isolation level may keep locks or a snapshot",
	UnreadableCode:      "it has run code that Sluice cannot read",
	DynamicSQL:          "it has run dynamic SQL",
	CodeNotYetRead:      "it has run code that Sluice has not read yet",
	CodeUnconfirmed:     "the server has not confirmed that its procedures are unchanged",
	NotIdleLongEnough:   "its last request has only just ended",
	NotDeferred:         "a SQL statement began it on the server",
	Failed:              "a request in it failed or was cancelled",
	Pinned:              "the client is pinned",
	SilencedState:       "it has session state that pins.silence lists",
	UnrestorableValue:   "a value such as @@ROWCOUNT could not be restored",
	Server:              "the server does not behave like SQL Server",
	Disabled:            "pins.raise lists transaction",
	NotAnalyzed:         "it may have written, and Sluice has not analyzed all of it",
	MentionsState:       "it may have written, and a value in it mentions SAVE TRAN or @@SPID",
}

// String explains the obstacle to an operator, as a clause about the transaction.
func (o Obstacle) String() string { return explanations[o] }

// Temporary reports whether the transaction may yet be released without another request.
func (o Obstacle) Temporary() bool { return o == None || o == NotIdleLongEnough || o == CodeNotYetRead }

// Inspectable reports whether the obstacle may be a false alarm, which the server's record of the
// transaction's locks and writes can refute (package inspect).
func (o Obstacle) Inspectable() bool {
	switch o {
	case Writes, LockHint, OtherStatement, ControlsTransaction, UnreadableCode, DynamicSQL, CodeUnconfirmed:
		return true
	}
	return false
}

// Final reports whether neither time nor an inspection can remove the obstacle.
func (o Obstacle) Final() bool { return !o.Temporary() && !o.Inspectable() }

// BeyondLocks reports whether the obstacle may be more than a read that takes locks.
func (o Obstacle) BeyondLocks() bool { return o != None && o != LockHint }

// Or returns the first of two obstacles, unless only the second is final.
func (o Obstacle) Or(next Obstacle) Obstacle {
	if o == None || next.Final() && !o.Final() {
		return next
	}
	return o
}
