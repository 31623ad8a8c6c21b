package statement

// Reason identifies why a client must keep its backend. A new reason also needs its name in configs/pins.go, its advice
// in admin/remedy, and a row in docs/reference/pins.md.
type Reason uint8

// Pin reasons. Each comment gives the cause of the pin, and how the pin ends without a reset. A
// connection reset ends all but ExecuteAs, AppRole, DTC and SingleUser, for which the connection
// must be closed.
const (
	NoReason               Reason = iota
	TempTable                     // a #table or #procedure; ended by DROP
	GlobalTemp                    // a ##table, which lasts only as long as its creator's session; ended by DROP
	Cursor                        // a global or API cursor; ended by DEALLOCATE or sp_cursorclose
	AppLock                       // a session-owned application lock; ended by sp_releaseapplock
	ExecuteAs                     // EXECUTE AS or SETUSER; ended by REVERT
	AppRole                       // sp_setapprole; ended by sp_unsetapprole
	BulkLoad                      // INSERT BULK; ends with the bulk load
	DTC                           // a distributed or bound transaction; ends with it if T-SQL began it
	XMLDocument                   // sp_xml_preparedocument; ended by sp_xml_removedocument
	TraceFlag                     // DBCC TRACEON for the session; ended by DBCC TRACEOFF
	IdentityInsert                // SET IDENTITY_INSERT t ON; ended by OFF for the same table name
	SessionContext                // a context value that is not a literal, or too many values; ended if a probe reads it
	SessionContextReadOnly        // a context key that may be read-only and is not tracked; ended if a probe reads it
	SetOption                     // an untracked or unknown option; ended by setting it again
	OpenKey                       // OPEN SYMMETRIC KEY or OPEN MASTER KEY; ended by CLOSE
	OLEObject                     // unused, since sp_OACreate objects end with their batch; kept for configurations that name it
	Prepared                      // a statement that has only the server's handle; ended by sp_unprepare
	UnseenCode                    // a procedure or dynamic SQL that was not analyzed; ends if the procedure is read later
	TooLong                       // SQL text that was not analyzed completely; never ends
	NotUnderstood                 // text that the server may parse differently from this package; never ends
	OutOfStep                     // the session lost track of a response; never ends
	Transaction                   // a transaction that the server does not report; ends when a probe finds none
	ServerState                   // the server reports unrecoverable state; ends when it is reported recoverable
	SingleUser                    // exclusive access to a database; ended by SET MULTI_USER
	RandSeed                      // RAND(seed), which determines later results of RAND(); never ends
	SPID                          // rows are stored or looked up by @@SPID; never ends
	SessionPooling                // a reload has given the connected client session pooling; never ends
	SessionList                   // never pins; silencing it lets a client list the server's sessions
	reasonCount
)

var reasonNames = [reasonCount]string{
	"none", "temp_table", "global_temp", "cursor", "app_lock", "execute_as", "app_role", "bulk_load", "dtc", "xml_document",
	"trace_flag", "identity_insert", "session_context", "session_context_readonly", "set_option", "open_key", "ole_object",
	"prepared_statement", "unseen_code", "too_long", "not_understood", "out_of_step",
	"transaction", "server_state", "single_user", "rand_seed", "spid", "session_pooling", "session_list",
}

// DistributedTransaction names the pin of BEGIN DISTRIBUTED TRANSACTION, which ends with
// the transaction. A session that a driver has enlisted stays pinned after the
// transaction.
const DistributedTransaction = "BEGIN DISTRIBUTED TRANSACTION"

// String returns the value of the metric label pin_reason.
func (r Reason) String() string {
	if r < reasonCount {
		return reasonNames[r]
	}
	return "unknown"
}

// ParseReason finds a reason by its name.
func ParseReason(name string) (Reason, bool) {
	for r := NoReason + 1; r < reasonCount; r++ {
		if r.String() == name {
			return r, true
		}
	}
	return NoReason, false
}

// ReasonSet is a set of reasons.
type ReasonSet uint32

const _ ReasonSet = 1 << (reasonCount - 1) // does not compile if there are more reasons than bits

// SetOf returns the set of the given reasons.
func SetOf(rs ...Reason) (s ReasonSet) {
	for _, r := range rs {
		s |= 1 << r
	}
	return s
}

// Has reports whether r is in the set.
func (s ReasonSet) Has(r Reason) bool { return s>>r&1 != 0 }

// CanBeSilenced reports whether pins with reason r may be ignored. The client then loses
// the state. So the state must belong to that client alone and end with a reset, and its
// loss must not silently change what later statements do. That excludes transactions,
// bulk loads, impersonation, options and unknown state.
func (r Reason) CanBeSilenced() bool {
	switch r {
	case TempTable, GlobalTemp, Cursor, AppLock, XMLDocument, TraceFlag, IdentityInsert, OpenKey, OLEObject, Prepared, UnseenCode, ServerState, RandSeed, SPID, SessionList:
		return true
	}
	return false
}

// CanBeRaised reports whether r can be configured to pin where it normally
// does not: for replayed options, statements prepared by RPC, unseen code, a
// fetched @@SPID, a transaction that has only read, and #tables that could be saved.
func (r Reason) CanBeRaised() bool {
	return SetOf(SetOption, Prepared, UnseenCode, SPID, Transaction, TempTable).Has(r)
}

// counted reports whether the state must be released as often as it was
// acquired.
func (r Reason) counted() bool { return r == AppLock || r == ExecuteAs || r == XMLDocument }

// transactional reports whether a rollback restores the state after a DROP.
func (r Reason) transactional() bool { return r == TempTable || r == GlobalTemp }

// survivesReset reports whether the state outlives sp_reset_connection.
func (r Reason) survivesReset() bool {
	return r == ExecuteAs || r == AppRole || r == DTC || r == SingleUser
}
